import { beforeEach, describe, expect, it } from '@jest/globals';
import { type Offset, utf8 } from '@trunkline/kernel';
import { compression } from '@trunkline/platform';
import { type BatchOptions, batchesIn } from '@trunkline/kafka-records';
import { batchOf, LogFixture, SimDisk } from '@trunkline/test-support';
import {
  append,
  batchesOf,
  committedRecords,
  keyed,
  marker,
  recordsIn,
  RESOURCES,
} from '../../test/compaction-fixture.js';
import { type LogConfig, type LogOptions, MovableLog, type PartitionLog } from '../index.js';

const DIR = '/data/orders-0';
const SEGMENT_MS = 100;
const RETENTION_MS = 10_000;
const file = (base: number, suffix = 'log'): string => `${DIR}/${String(base).padStart(20, '0')}.${suffix}`;

let disk: SimDisk;
let fixture: LogFixture;
let log: PartitionLog;

beforeEach(async () => {
  disk = new SimDisk({ seed: 1 });
  await disk.makeDir('/data');
  await disk.syncDir('/');
  fixture = new LogFixture(disk);
});

async function open(config: Partial<LogConfig> = {}, more: Partial<LogOptions> = {}): Promise<void> {
  const policy = { compacts: true, deletes: false, segmentMs: SEGMENT_MS, deleteRetentionMs: RETENTION_MS };
  log = await fixture.open({ ...policy, ...config }, more);
}

/** Appends one batch for each argument, whose records are separated by spaces. */
function write(...batches: string[]): void {
  for (const texts of batches) append(log, keyed(texts.split(' '), fixture.clock.nowMs()));
}

function writeAs(producer: number, sequence: number, texts: string, options: Partial<BatchOptions> = {}): void {
  const stamp = { producerId: BigInt(producer), producerEpoch: 0, baseSequence: sequence };
  append(log, keyed(texts.split(' '), fixture.clock.nowMs(), { ...stamp, ...options }));
}

const end = (type: 'COMMIT' | 'ABORT', producer: number) =>
  append(log, marker(type, BigInt(producer), 0, fixture.clock.nowMs()));

/** Lets `segment.ms` and `ms` pass, which rolls the active segment. */
async function roll(ms = 0) {
  await log.flush();
  fixture.clock.advance(SEGMENT_MS + 50 + ms);
  await log.applyRetention(fixture.clock.nowMs());
  return log.compaction.inspect();
}

async function clean(afterMs = 0, resources = {}) {
  await roll(afterMs);
  return log.compaction.clean({ ...RESOURCES, ...resources });
}

const content = async (of = log): Promise<string> =>
  (await batchesOf(of)).flatMap((batch) => recordsIn(batch).map(({ offset, text }) => `${offset}:${text}`)).join(' ');
const temporaryFiles = () => disk.names(DIR).filter((name) => /^\d+\..*\.tmp$/.test(name));

/** Starts a cleaning, runs `action` during its `step`th pause, and returns the cleaning's result. */
async function cleanDuring(step: number, action: () => unknown) {
  let pauses = 0;
  let acting: unknown;
  const pace = async (_: number, signal: AbortSignal) => {
    if (++pauses !== step) return;
    const aborted = new Promise((resolve) => signal.addEventListener('abort', resolve));
    await Promise.race([(acting = action()), aborted]);
  };
  const result = await clean(0, { pace, ioBytes: 1 });
  await acting;
  expect(pauses).toBeGreaterThanOrEqual(step);
  return result;
}

describe('a cleaning', () => {
  it.each(['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const)(
    'rewrites %s batches without changing a record',
    async (type) => {
      await open();
      const headers = [{ key: 'trace', value: utf8('abc') }];
      const record = (key: string, value: string | null, timestampMs: number) => ({
        key: utf8(key),
        value: value === null ? null : utf8(value),
        timestampMs,
        headers,
      });
      const batch = batchOf(
        [record('a', '1', 900), record('b', null, 5), record('c', 'x'.repeat(300), -1), record('a', '', 7)],
        { compression: type },
      );
      append(log, batch);
      const before = [...batch.records(compression)];
      await clean();
      const [after] = await batchesOf(log);
      const plain = (records: typeof before) =>
        JSON.stringify(records, (_, value) => (value?.type === 'Buffer' ? { ...value.data } : value));
      expect(plain([...after!.records(compression)])).toBe(plain(before.slice(1)));
      expect(after).toMatchObject({ compression: type, baseOffset: 0, lastOffset: 3, maxTimestamp: 7 });
      expect(after!.deleteHorizonMs).toBe(fixture.clock.nowMs() + RETENTION_MS);
    },
  );

  it('keeps records without a key, and treats an empty key as a key', async () => {
    await open({ compacts: false });
    write('=x a=1', '=', '=x a=2');
    for (const value of ['old', 'new']) append(log, batchOf([{ key: new Uint8Array(0), value: utf8(value) }]));
    log.reconfigure({ ...log.config, compacts: true });
    await clean();
    await clean(RETENTION_MS);
    expect(await content()).toBe('0:=x 2:= 3:=x 4:a=2 6:=new');
  });

  it('removes a tombstone delete.retention.ms after its first cleaning, also across a restart', async () => {
    await open();
    write('a=1 b=1', 'a=', 'c=1');
    await clean(5 * RETENTION_MS);
    expect((await roll(RETENTION_MS / 2))?.isDue).toBe(false);
    await clean();
    expect(await content()).toBe('1:b=1 2:a= 3:c=1');
    disk.crash();
    await open();
    expect((await roll(RETENTION_MS / 2))?.isDue).toBe(true);
    await clean();
    expect(await content()).toBe('1:b=1 3:c=1');
    expect((await roll())?.isDue).toBe(false);
  });

  it('keeps the last record of the log, and tombstones that a replica may not have', async () => {
    await open();
    write('a=1', 'a= b=');
    await clean();
    log.isFullyReplicated = () => false;
    expect((await roll(RETENTION_MS))?.isDue).toBe(false);
    await clean();
    expect(await content()).toBe('1:a= 2:b=');
    log.isFullyReplicated = () => true;
    expect((await roll())?.isDue).toBe(true);
    await clean();
    expect(await content()).toBe('2:b=');
    expect((await roll())?.isDue).toBe(false);
  });

  it('gives a tombstone its full retention on a replica that copies it late', async () => {
    await open();
    write('a=1', 'a=', 'b=1');
    const [value] = await batchesOf(log);
    await clean();
    const rest = await batchesOf(log, 1 as Offset);
    await open({}, { dir: '/other/orders-0' });
    log.appendAsFollower([value!, ...rest]);
    await clean(2 * RETENTION_MS);
    expect(await content()).toBe('1:a= 2:b=1');
    await clean(RETENTION_MS);
    expect(await content()).toBe('2:b=1');
  });

  it('takes several passes if the keys do not fit, even within one batch', async () => {
    await open();
    const keys = Array.from({ length: 10 }, (_, key) => `k${key}`);
    write(...['1', '2'].map((value) => keys.map((key) => `${key}=${value}`).join(' ')));
    let passes = 1;
    for (; (await clean(0, { keyMapBytes: 100 }))?.isComplete === false; passes++)
      expect((await roll())?.isDue).toBe(true);
    expect(passes).toBeGreaterThan(3);
    expect(await content()).toBe(keys.map((key, index) => `${10 + index}:${key}=2`).join(' '));
  });

  it('merges segments, and removes all files of the merged ones', async () => {
    await open();
    for (let value = 0; value < 5; value++) {
      write(`a=${value}`, `b=${value}`);
      await roll();
    }
    await clean();
    expect(await content()).toBe('8:a=4 9:b=4');
    const names = disk.names(DIR).filter((name) => /^\d/.test(name));
    expect(names.map((name) => name.replace(/^0+(?=\d)/, ''))).toEqual([
      '0.index',
      '0.log',
      '0.timeindex',
      '10.log',
      '10.snapshot',
    ]);
    expect(log.sizeBytes).toBe(disk.peek(file(0)).byteLength);
  });

  it('lets old keys expire under compact,delete although newer segments keep being cleaned', async () => {
    await open({ deletes: true, retentionMs: 5000 });
    write('old=1');
    for (let value = 0; value < 8; value++) {
      await clean(700);
      write(`new=${value}`);
    }
    expect(await content()).not.toContain('old');
    expect(await content()).toContain('new=7');
  });
});

describe('the part of a log that is cleaned', () => {
  it('ends at the high watermark and at the first open transaction', async () => {
    await open();
    for (const value of [1, 2]) {
      write(`a=${value}`);
      await roll();
    }
    writeAs(7, 0, 'a=3', { isTransactional: true });
    write('a=4');
    log.replicatedEnd = () => 1 as Offset;
    await clean();
    expect(await content()).toBe('0:a=1 1:a=2 2:a=3 3:a=4');
    log.replicatedEnd = () => log.endOffset;
    await clean();
    expect(await content()).toBe('1:a=2 2:a=3 3:a=4');
  });

  it('excludes records younger than min.compaction.lag.ms', async () => {
    await open({ minCompactionLagMs: 1000 });
    write('a=1', 'a=2');
    await roll(800);
    write('a=3');
    await clean();
    expect(await content()).toBe('1:a=2 2:a=3');
    await clean(1000);
    expect(await content()).toBe('2:a=3');
  });

  it('includes a record dated in the future, min.compaction.lag.ms after its segment was rolled', async () => {
    await open({ minCompactionLagMs: 1000, segmentBytesMax: 100 });
    append(log, keyed(['a=1'], fixture.clock.nowMs() + 1e12));
    write('a=2');
    expect(await clean()).toBeUndefined();
    await clean(1000);
    expect(await content()).toBe('1:a=2');
  });

  it('is due above the dirty ratio or after max.compaction.lag.ms, which also rolls an idle segment', async () => {
    await open({ segmentMs: 1e9, maxCompactionLagMs: 1000 });
    write('a=1', 'b=1', 'c=1');
    expect(await roll()).toBeUndefined();
    expect(await roll(1000)).toMatchObject({ isDue: true, dirtyRatio: 1 });
    await clean();
    write('a=2');
    log.reconfigure({ ...log.config, segmentMs: SEGMENT_MS });
    expect(await roll()).toMatchObject({ isDue: false, dirtyRatio: 0.25 });
    log.reconfigure({ ...log.config, minCleanableRatio: 0.2 });
    expect(await roll()).toMatchObject({ isDue: true, overdueMs: 0 });
    await log.close();
    await open({ maxCompactionLagMs: 1000 }, { clean: true });
    expect(await roll(600)).toMatchObject({ isDue: true, overdueMs: 50 });
  });
});

describe('transactions and producers', () => {
  it('loses aborted records at once, and their marker after the producer and the delete horizon expire', async () => {
    await open({ producerIdExpirationMs: 1000 });
    write('a=1');
    writeAs(7, 0, 'a=aborted', { isTransactional: true });
    end('ABORT', 7);
    writeAs(7, 1, 'b=1', { isTransactional: true });
    end('COMMIT', 7);
    write('c=1');
    await clean();
    expect(await content()).toBe('0:a=1 2:marker 3:b=1 4:marker 5:c=1');
    await clean(RETENTION_MS);
    expect(await content()).toBe('0:a=1 2:marker 3:b=1 4:marker 5:c=1');
    await clean(RETENTION_MS);
    expect(await content()).toBe('0:a=1 3:b=1 4:marker 5:c=1');
    expect((await committedRecords(log)).map(({ text }) => text)).toEqual(['a=1', 'b=1', 'c=1']);
  });

  it('keeps a marker that a replay from the snapshot before it needs', async () => {
    await open({ producerIdExpirationMs: 1000, segmentBytesMax: 200 });
    const filler = `x=${'x'.repeat(50)}`; // The marker then starts the second segment.
    write(filler);
    writeAs(7, 0, 'a=1', { isTransactional: true });
    end('ABORT', 7);
    write('b=1', 'c=1');
    for (let count = 0; count < 4; count++) await clean(RETENTION_MS);
    expect(disk.names(DIR).map((name) => `${DIR}/${name}`)).toContain(file(2, 'snapshot'));
    await log.truncateTo(3 as Offset); // Replays from that snapshot, in which the transaction is open.
    expect(await content()).toBe(`0:${filler} 2:marker`);
    expect(log.transactions.firstUnstableOffset(log.endOffset)).toBeUndefined();
  });

  it('lets a replica that copies the cleaned log detect a retry', async () => {
    await open();
    writeAs(7, 0, 'a=1 b=1');
    write('a=2 b=2');
    await clean();
    const batches = await batchesOf(log);
    expect(await content()).toBe('2:a=2 3:b=2');
    log = await new LogFixture().open();
    log.appendAsFollower(batches);
    writeAs(7, 0, 'a=1 b=1');
    expect(log.endOffset).toBe(4);
  });
});

describe('reading a cleaned log', () => {
  const spans = async (from: number, bytesMax: number) =>
    (await log.read(from as Offset, log.endOffset, bytesMax, true)).chunks
      .flatMap((chunk) => [...batchesIn(chunk)])
      .map(({ baseOffset, lastOffset, recordCount }) => `${baseOffset}-${lastOffset}:${recordCount}`);

  it('starts a placeholder at the requested offset, and continues to a record beyond the limit and the segment', async () => {
    await open({ segmentBytesMax: 300 });
    write('a=1', 'a=2', 'a=3', 'a=4', `a=${'5'.repeat(200)}`, 'b=1');
    await clean();
    expect(log.segmentCount).toBeGreaterThan(2);
    expect(await spans(2, 1)).toEqual(['2-3:0', '4-4:1']);
    expect(await spans(0, 1 << 20)).toEqual(['0-3:0', '4-4:1']);
  });
});

describe('during a cleaning', () => {
  const ALL = '0:a=1 1:b=1 2:a=2 3:b=2';
  /** The four batches are read twice, so this pause is in the middle of the rewrite. */
  const REWRITING = 7;

  beforeEach(async () => {
    await open();
    write('a=1', 'b=1');
    await roll();
    write('a=2', 'b=2');
  });

  it.each([
    ['a truncation', () => log.truncateTo(2 as Offset), '0:a=1 1:b=1'],
    ['a deletion of records', () => log.advanceStartOffset(2 as Offset), '2:a=2 3:b=2'],
    ['a change to cleanup.policy=delete', () => log.reconfigure({ ...log.config, compacts: false }), ALL],
    ['a longer min.compaction.lag.ms', () => log.reconfigure({ ...log.config, minCompactionLagMs: 1e6 }), ALL],
    ['closing the log', () => log.close(), ALL],
    ['abandoning the log', () => log.abandon(), ALL],
  ])('%s interrupts it', async (_, action, expected) => {
    expect(await cleanDuring(REWRITING, action)).toBeUndefined();
    expect(temporaryFiles()).toEqual([]);
    disk.kill();
    await open();
    expect(await content()).toBe(expected);
  });

  it('appends continue', async () => {
    await cleanDuring(REWRITING, () => write('a=3'));
    expect(await content()).toBe('2:a=2 3:b=2 4:a=3');
  });
});

describe('after a cleaning', () => {
  it('records that replace truncated ones are cleaned', async () => {
    await open();
    write('a=1', 'b=1', 'c=1');
    await clean();
    await log.truncateTo(1 as Offset);
    write('a=2', 'd=1', 'e=1');
    await log.flush();
    disk.crash();
    await open();
    await clean();
    expect(await content()).toBe('1:a=2 2:d=1 3:e=1');
  });

  it('a resumed move does not restore a key that was deleted while it waited', async () => {
    await open();
    write('a=1', 'a=', 'b=1');
    const copy = await fixture.open(log.config, { dir: '/other/orders-0' });
    copy.appendAsFollower((await batchesOf(log)).slice(0, 1));
    await clean();
    await clean(RETENTION_MS);
    const movable = new MovableLog(log);
    await movable.moveTo(copy, { pace: async () => {}, commit: async () => {}, revoke: async () => {} });
    expect(await content(movable.current)).toBe('2:b=1');
  });

  it('a running move holds tombstones back', async () => {
    await open();
    write('a=1', 'b=1');
    await roll();
    write('b=2', 'a=', 'b=3');
    await roll();
    const [source, copy] = [log, await fixture.open(log.config, { dir: '/other/orders-0' })];
    copy.appendAsFollower((await batchesOf(source)).slice(0, 1));
    await clean();
    const movable = new MovableLog(source);
    const pace = async () => void (await clean(RETENTION_MS));
    await movable.moveTo(copy, { pace, commit: async () => {}, revoke: async () => {} });
    expect(await content(source)).toBe('3:a= 4:b=3');
    expect(await content(movable.current)).toBe('3:a= 4:b=3');
  });
});

describe('damage', () => {
  /** Segments start at offsets 0, 4 and 8. The second begins with a placeholder. */
  async function writeCleaned(): Promise<void> {
    await open({ segmentBytesMax: 300 });
    write('a=1', 'b=1', 'c=1', 'd=1', 'e=1', 'e=2', 'e=3', 'f=1', 'g=1', 'h=1', 'i=1');
    await clean();
    await log.close();
  }

  it.each([0, 4, 8])('a lost segment file is detected (offset %d)', async (base) => {
    await writeCleaned();
    await disk.remove(file(base));
    await expect(open({}, { clean: true })).rejects.toThrow(/is damaged/);
  });

  it.each([true, false])('a flipped bit in a base offset is detected (compacts: %s)', async (compacts) => {
    await writeCleaned();
    await open({ compacts }, { clean: true });
    expect(await content()).toContain('3:d=1 6:e=3');
    for (const position of [0, 61]) {
      for (const bit of [0, 1, 2]) {
        disk.flip(file(4), position + 7, bit);
        await expect(content()).rejects.toThrow(`${file(4)} is damaged at byte ${position}`);
        disk.flip(file(4), position + 7, bit);
      }
    }
  });

  it('is reported and left in place, even in a record that would be removed', async () => {
    await open();
    write('a=1', 'b=1');
    await clean();
    write('a=2');
    disk.flip(file(0), 65, 0);
    const before = disk.peek(file(0));
    await expect(clean()).rejects.toThrow('checksum mismatch');
    expect(log.isDamaged).toBe(true);
    expect(disk.peek(file(0))).toEqual(before);
  });

  it('in the cleaner checkpoint only costs another cleaning', async () => {
    await writeCleaned();
    disk.flip(`${DIR}/cleaner-offset-checkpoint`, 7, 1);
    await open({}, { clean: true });
    expect(log.compaction.cleanOffset).toBe(0);
  });
});
