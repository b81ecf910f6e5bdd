import { mkdtempSync, rmSync, utimesSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { type Epoch, type Offset, utf8 } from '@trunkline/kernel';
import { NodeDisk } from '@trunkline/platform';
import { appendTo, batchOf, LogFixture, recordsOf, SimDisk } from '@trunkline/test-support';

const HOUR = 3_600_000;
const UNTIMED = [{ value: utf8('a'), timestampMs: -1 }];

describe('records without a timestamp', () => {
  const config = { retentionMs: 10 * HOUR };

  it('age from their last write, across restarts', async () => {
    const root = mkdtempSync(join(tmpdir(), 'untimed-'));
    try {
      const fixture = new LogFixture(new NodeDisk());
      const { clock } = fixture;
      const dir = `${root}/orders-0`;
      const first = await fixture.open(config, { dir });
      appendTo(first, UNTIMED);
      await first.close();
      const writtenAt = new Date(clock.nowMs());
      utimesSync(join(dir, '00000000000000000000.log'), writtenAt, writtenAt);
      const removed: number[] = [];
      for (const clean of [true, false, true]) {
        clock.advance(4 * HOUR);
        const log = await fixture.open(config, { dir, clean });
        removed.push(await log.applyRetention(clock.nowMs()));
        await log.close();
      }
      expect(removed).toEqual([0, 0, 1]);
    } finally {
      rmSync(root, { recursive: true, force: true });
    }
  });

  it('are kept for the full retention time even if their segment is older', async () => {
    const fixture = new LogFixture();
    const log = await fixture.open(config);
    const removed: number[] = [];
    for (const hours of [9, 9]) {
      appendTo(log, UNTIMED);
      await log.flush();
      fixture.clock.advance(hours * HOUR);
      removed.push(await log.applyRetention(fixture.clock.nowMs()));
    }
    fixture.clock.advance(2 * HOUR);
    removed.push(await log.applyRetention(fixture.clock.nowMs()));
    expect(removed).toEqual([0, 0, 1]);
  });
});

describe('closing a log after a clean start', () => {
  async function reopened(values: readonly string[]) {
    const disk = new SimDisk({ seed: 1 });
    const fixture = new LogFixture(disk);
    const first = await fixture.open();
    for (const value of values) appendTo(first, [value]);
    await first.close();
    return { disk, fixture, log: await fixture.open({}, { clean: true }) };
  }

  it.each([[[]], [['a', 'b']]])('writes nothing if the log is unchanged (records: %j)', async (values) => {
    const { disk, fixture, log } = await reopened(values);
    const before = disk.acts;
    await log.checkpoint();
    await log.close();
    expect(disk.acts - before).toBe(0);
    expect(await recordsOf(await fixture.open({}, { clean: true }))).toHaveLength(values.length);
  });

  it('writes the producer state if the log was truncated and has grown to its old end', async () => {
    const { fixture, log } = await reopened(['a', 'b']);
    await log.truncateTo(1 as Offset);
    log.appendAsLeader(batchOf(['c'], { producerId: 7n, producerEpoch: 0, baseSequence: 0 }), 1 as Epoch);
    await log.close();
    const again = await fixture.open({}, { clean: true });
    expect(again.activeProducers()).toMatchObject([{ producerId: 7n }]);
    expect(again.epochForOffset(1 as Offset)).toBe(1);
  });
});
