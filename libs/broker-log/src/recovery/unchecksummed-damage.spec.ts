import { beforeEach, describe, expect, it } from '@jest/globals';
import { type Epoch, fromUtf8, type Offset, utf8 } from '@trunkline/kernel';
import { batchOf, LogFixture, recordsOf, SimDisk } from '@trunkline/test-support';
import { parseCheckpoint } from '../files/checkpoint-file.js';
import { DamagedLog, type PartitionLog } from '../index.js';

const DIR = '/data/orders-0';
const START = `${DIR}/log-start-offset-checkpoint`;
const first = (suffix: string): string => `${DIR}/${'0'.repeat(20)}.${suffix}`;
const batchAt = (timestampMs: number) => batchOf([{ value: utf8('x'), timestampMs }]);
const SIZE = batchAt(0).sizeBytes;
const EPOCH_LOW_BYTE = 15;

let disk: SimDisk;
beforeEach(() => {
  disk = new SimDisk({ seed: 1 });
});

function open(): Promise<PartitionLog> {
  const config = { segmentBytesMax: 12 * SIZE, indexIntervalBytes: SIZE, retentionMs: 100 };
  return new LogFixture(disk).open(config, { clean: true, tailBytesMax: 0 });
}

/** Writes 30 batches of one record, in segments of twelve. The leader epoch is 2, and 3 from offset 4 on. */
async function write(timestampOf = (at: number) => 1000 + 10 * at, startOffset = 0): Promise<void> {
  const log = await open();
  for (let at = 0; at < 30; at++) log.appendAsLeader(batchAt(timestampOf(at)), (at < 4 ? 2 : 3) as Epoch);
  await log.flush();
  await log.advanceStartOffset(startOffset as Offset);
  await log.close();
}

async function overwrite(path: string, bytes: Uint8Array): Promise<void> {
  const file = await disk.open(path);
  await file.truncate(0);
  await file.write(0, [bytes]);
}

describe('a lowered leader epoch', () => {
  it.each([
    { where: 'in the first batch of the log', batch: 0, bit: 1 },
    { where: 'in the first batch of an epoch', batch: 4, bit: 0 },
    { where: 'inside an epoch', batch: 6, bit: 0 },
  ])('stops a read $where', async ({ batch, bit }) => {
    await write();
    disk.flip(first('log'), batch * SIZE + EPOCH_LOW_BYTE, bit);
    await expect(recordsOf(await open())).rejects.toThrow(`is damaged at byte ${batch * SIZE} `);
  });
});

describe('a damaged time index', () => {
  it('changes no lookup by time, whichever bit is flipped', async () => {
    await write();
    const original = disk.peek(first('timeindex')).slice();
    const offsets = Array.from({ length: 12 }, (_, at) => at);
    for (let bit = 0; bit < 8 * original.length; bit++) {
      await overwrite(first('timeindex'), original);
      disk.flip(first('timeindex'), bit >> 3, bit & 7);
      const log = await open();
      const found: unknown[] = [];
      for (const at of offsets) found.push((await log.offsetForTime(1000 + 10 * at, log.endOffset))?.offset);
      expect({ bit, found }).toEqual({ bit, found: offsets });
    }
  });

  it('does not make retention delete a segment whose newest record is not its last', async () => {
    await write((at) => (at === 2 ? 4096 + 2000 : 1000));
    const { length } = disk.peek(first('timeindex'));
    disk.flip(first('timeindex'), length - 6, 4); // The largest timestamp becomes 2000.
    expect(await (await open()).applyRetention(6000)).toBe(0);
  });
});

describe('the start offset checkpoint', () => {
  it('yields the written offset or keeps the log from opening, whichever bit is flipped', async () => {
    await write(undefined, 14);
    const original = disk.peek(START).slice();
    for (let bit = 0; bit < 8 * original.length; bit++) {
      await overwrite(START, original);
      disk.flip(START, bit >> 3, bit & 7);
      const startOffset = await open().then(
        (log) => log.startOffset,
        (reason: Error) => (reason.message.includes(START) ? 14 : reason),
      );
      expect({ bit, startOffset }).toEqual({ bit, startOffset: 14 });
    }
    await overwrite(START, original);
    expect(await recordsOf(await open())).toHaveLength(16);
  });

  it('is corrected if one digit has changed, and is damaged if both copies have', async () => {
    await write(undefined, 14);
    const text = fromUtf8(disk.peek(START));
    await overwrite(START, utf8(text.replace('\n14', '\n94')));
    expect((await open()).startOffset).toBe(14);
    await overwrite(START, utf8(text.replaceAll('\n14', '\n94')));
    await expect(open()).rejects.toThrow(DamagedLog);
  });

  it('keeps the offset in its first row, and is read without a checksum too', async () => {
    await write(undefined, 14);
    expect(parseCheckpoint(disk.peek(START), START)[0]).toBe('14');
    await overwrite(START, utf8('0\n1\n15\n'));
    expect((await open()).startOffset).toBe(15);
  });
});
