import { setImmediate } from 'node:timers/promises';
import { describe, expect, it } from '@jest/globals';
import type { Disk, DiskFile, Epoch } from '@trunkline/kernel';
import { crc32c } from '@trunkline/platform';
import { buildEndTransactionMarker, RecordBatch } from '@trunkline/kafka-records';
import {
  appendTo,
  batchOf,
  GatedDisk,
  LogFixture,
  ManualClock,
  recordsOf,
  SimDisk,
  until,
} from '@trunkline/test-support';
import type { PartitionLog } from '../index.js';

/** Counts the writes and syncs of segment files. */
class CountingDisk extends GatedDisk {
  /** The chunks of each synchronous write. */
  writes: number[] = [];
  syncs = 0;
  /** The duration of each synchronous write. */
  slowMs = 0;
  asyncWrites = 0;
  clock: ManualClock | undefined;

  constructor(inner: Disk = new SimDisk({ seed: 1 })) {
    super(inner);
  }

  override async open(path: string): Promise<DiskFile> {
    const file = await super.open(path);
    if (!path.endsWith('.log')) return file;
    return {
      ...file,
      writeNow: (at, chunks) => {
        this.clock?.advance(this.slowMs);
        this.writes.push(chunks.length);
        file.writeNow(at, chunks);
      },
      write: (at, chunks) => {
        this.asyncWrites += 1;
        return file.write(at, chunks);
      },
      sync: () => {
        this.syncs += 1;
        return file.sync();
      },
    };
  }
}

async function prepared(disk = new CountingDisk(), flush: 'group-commit' | 'os' | 'interval' = 'group-commit') {
  const fixture = new LogFixture(disk);
  disk.clock = fixture.clock;
  const log = await fixture.open({ flush, flushIntervalMs: 500 });
  const ends: number[] = [];
  log.onDurable = (end) => ends.push(end);
  disk.writes = [];
  disk.syncs = 0;
  return { log, disk, ends, clock: fixture.clock };
}

const append = (log: PartitionLog, ...values: string[]): number => appendTo(log, values);
const tick = (): Promise<void> => Promise.resolve();

describe('appends', () => {
  it('in one tick are written together, small ones as one chunk', async () => {
    const { log, disk } = await prepared(new CountingDisk(), 'os');
    for (let at = 0; at < 10; at++) append(log, `${at}`);
    expect(disk.writes).toEqual([]);
    await tick();
    expect(disk.writes).toEqual([1]);
    append(log, 'x'.repeat(5000));
    append(log, 'small');
    await log.flush();
    expect(disk.writes).toEqual([1, 2]);
  });

  it('reach the disk before the promises that follow them run', async () => {
    const { log, disk } = await prepared();
    disk.asyncWrites = 0;
    append(log, 'a');
    await tick();
    expect(disk.asyncWrites).toBe(1);
  });

  it('are not durable until a sync that started after their write has finished', async () => {
    const { log, disk, ends } = await prepared();
    disk.hold();
    append(log, 'a');
    await until('a sync waits', () => disk.held === 1);
    append(log, 'b');
    append(log, 'c');
    await tick();
    expect([log.durableEnd, ends, disk.asyncWrites]).toEqual([0, [], 1]);
    expect(await recordsOf(log)).toEqual([]);
    disk.step();
    await until('a sync waits', () => disk.held === 1);
    expect([log.durableEnd, ends]).toEqual([1, [1]]);
    disk.release();
    await until('log.durableEnd === 3', () => log.durableEnd === 3);
    expect([ends, disk.syncs]).toEqual([[1, 3], 2]);
  });

  it('that wait for the disk share one sync, however many they are', async () => {
    const { log, disk } = await prepared();
    disk.hold();
    append(log, 'first');
    await until('a sync waits', () => disk.held === 1);
    for (let at = 0; at < 500; at++) {
      append(log, `${at}`);
      await tick();
    }
    disk.release();
    await until('log.durableEnd === 501', () => log.durableEnd === 501);
    expect(disk.syncs).toBe(2);
    expect(disk.asyncWrites).toBe(2);
  });

  it('above 64 KB are written during the sync of a large write, and wait for the next sync', async () => {
    const { log, disk } = await prepared();
    disk.hold();
    append(log, 'x'.repeat(300_000));
    await until('a sync waits', () => disk.held === 1);
    append(log, 'x'.repeat(40_000));
    await setImmediate();
    expect(disk.asyncWrites).toBe(1);
    append(log, 'x'.repeat(40_000));
    await setImmediate();
    expect(disk.asyncWrites).toBe(2);
    disk.step();
    await until('the first sync ends, and the next waits', () => log.durableEnd > 0 && disk.held === 1);
    expect(log.durableEnd).toBe(1); // A sync does not cover writes made while it runs.
    disk.release();
    await log.flush();
  });

  it('that wait for a sync are never written on the event loop', async () => {
    const { log, disk } = await prepared();
    disk.hold();
    for (const bytes of [300_000, 100_000, 10]) {
      append(log, 'x'.repeat(bytes));
      await setImmediate();
    }
    disk.release();
    await until('all are durable', () => log.durableEnd === 3);
    append(log, 'alone');
    await until('it is durable', () => log.durableEnd === 4);
    expect(disk).toMatchObject({ writes: [], asyncWrites: 4, syncs: 3 });
  });

  it('in mode os are durable in the same tick, without a sync', async () => {
    const { log, disk, ends } = await prepared(new CountingDisk(), 'os');
    append(log, 'a');
    append(log, 'b');
    await tick();
    expect([log.durableEnd, ends, disk.syncs]).toEqual([2, [2], 0]);
    expect(await log.flush()).toBe(2);
    expect(disk.syncs).toBe(1);
  });

  it('in mode interval share one periodic sync', async () => {
    const { log, disk, clock } = await prepared(new CountingDisk(), 'interval');
    append(log, 'a');
    await tick();
    append(log, 'b');
    await tick();
    expect([log.durableEnd, disk.syncs]).toEqual([2, 0]);
    clock.advance(499);
    expect(disk.syncs).toBe(0);
    clock.advance(1);
    await until('disk.syncs === 1', () => disk.syncs === 1);
    clock.advance(5000);
    expect(disk.syncs).toBe(1);
    await log.close();
    expect(clock.pending).toBe(0);
  });

  it('switch to group commit when the log is reconfigured', async () => {
    const { log, disk } = await prepared(new CountingDisk(), 'os');
    append(log, 'a');
    await tick();
    log.reconfigure({ ...log.config, flush: 'group-commit' });
    await until('disk.syncs === 1', () => disk.syncs === 1);
    disk.hold();
    append(log, 'b');
    await until('a sync waits', () => disk.held === 1);
    expect(log.durableEnd).toBe(1);
    disk.release();
    await until('log.durableEnd === 2', () => log.durableEnd === 2);
  });

  it('use the thread pool above 256 KB, and for a growing period after each slow write', async () => {
    const { log, disk, clock } = await prepared(new CountingDisk(), 'os');
    append(log, 'x'.repeat(300_000));
    append(log, 'y');
    await log.flush();
    expect([disk.writes.length, disk.asyncWrites]).toEqual([0, 1]);
    disk.slowMs = 5;
    append(log, 'slow');
    await tick();
    expect([disk.writes.length, disk.asyncWrites]).toEqual([1, 1]);
    append(log, 'next');
    await until('log.durableEnd === 4', () => log.durableEnd === 4);
    expect([disk.writes.length, disk.asyncWrites]).toEqual([1, 2]);
    clock.advance(20);
    append(log, 'slow again');
    await tick();
    expect([disk.writes.length, disk.asyncWrites]).toEqual([2, 2]);
    disk.slowMs = 0;
    clock.advance(39);
    append(log, 'later');
    await until('log.durableEnd === 6', () => log.durableEnd === 6);
    expect([disk.writes.length, disk.asyncWrites]).toEqual([2, 3]);
    clock.advance(1);
    append(log, 'quick again');
    await tick();
    expect([disk.writes.length, disk.asyncWrites]).toEqual([3, 3]);
    expect((await recordsOf(log)).length).toBe(7);
  });

  it('are rejected when too many bytes are waiting for the disk', async () => {
    const { log, disk } = await prepared();
    disk.hold();
    append(log, 'first');
    await until('a sync waits', () => disk.held === 1);
    // Nothing is written within the tick, so all of these are queued.
    const large = batchOf([{ value: new Uint8Array(1_000_000) }]);
    expect(() => {
      for (let at = 0; at < 140; at++) log.appendAsLeader(large, 0 as Epoch);
    }).toThrow(/KAFKA_STORAGE_ERROR: the write queue is full: 13\d{7} bytes are waiting for the disk/);
    await log.abandon();
    disk.release();
  });
});

describe('a queue’s journal', () => {
  const settle = (log: PartitionLog) => log.appendAsLeader(batchOf(['settled'], { isControl: true }), 0 as Epoch);
  const allDurable = (log: PartitionLog) => until('all is durable', () => log.durableEnd === log.endOffset);

  /** A log in which a job has had to wait for the sync of a settlement, and another settlement is queued. */
  async function lingering() {
    const { log, disk, clock } = await prepared();
    disk.hold();
    settle(log);
    await until('a sync waits', () => disk.held === 1);
    append(log, 'job');
    disk.release();
    await allDurable(log);
    settle(log);
    await setImmediate();
    expect({ durableEnd: log.durableEnd, syncs: disk.syncs }).toEqual({ durableEnd: 2, syncs: 2 });
    return { log, disk, clock };
  }

  it('is synced immediately while each job follows the previous result', async () => {
    const { log, disk } = await prepared();
    for (let round = 0; round < 3; round++) {
      append(log, 'job');
      await allDurable(log);
      settle(log);
      await allDurable(log);
    }
    expect(disk.syncs).toBe(6);
  });

  it('shares the sync of the next job once it has delayed one', async () => {
    const { log, disk } = await lingering();
    for (let round = 0; round < 5; round++) {
      append(log, 'job');
      await allDurable(log);
      settle(log);
      await setImmediate();
    }
    expect(disk.syncs).toBe(2 + 5);
  });

  it.each(['no job follows in 2 ms', 'a job takes longer than a sync'])('stops lingering if %s', async (what) => {
    const { log, clock } = await lingering();
    clock.advance(what.startsWith('no') ? 2 : 1);
    if (!what.startsWith('no')) append(log, 'job');
    await allDurable(log);
    settle(log);
    await allDurable(log);
    expect(clock.pending).toBe(0);
  });

  it('does not delay a close', async () => {
    const { log, clock } = await lingering();
    await log.close();
    expect({ durableEnd: log.durableEnd, timers: clock.pending }).toEqual({ durableEnd: 3, timers: 0 });
  });
});

describe('a failing disk', () => {
  it.each(['write', 'sync'] as const)(
    'fails the log at the first failed %s, which is not retried',
    async (operation) => {
      const sim = new SimDisk({ seed: 1 });
      const { log, disk, ends } = await prepared(new CountingDisk(sim));
      append(log, 'kept');
      await log.flush();
      const failures: string[] = [];
      log.onFailed = (reason) => failures.push(reason.message);
      sim.fail(operation, /\.log$/, 'EIO');
      append(log, 'lost');
      await until('failures.length === 1', () => failures.length === 1);
      expect([log.durableEnd, ends]).toEqual([1, [1]]);
      const syncs = disk.syncs;
      expect(() => append(log, 'more')).toThrow('KAFKA_STORAGE_ERROR');
      expect(() => log.read(log.startOffset, log.endOffset, 1, true)).toThrow('KAFKA_STORAGE_ERROR');
      await expect(log.flush()).rejects.toThrow('KAFKA_STORAGE_ERROR');
      await expect(log.advanceStartOffset(log.startOffset)).rejects.toThrow('KAFKA_STORAGE_ERROR');
      await log.close();
      expect([disk.syncs, failures.length]).toEqual([syncs, 1]);
    },
  );

  it('that is full fails the log, and a restart finds all durable records', async () => {
    const sim = new SimDisk({ seed: 1, capacityBytes: 3000 });
    const fixture = new LogFixture(sim);
    const log = await fixture.open();
    let failed = false;
    log.onFailed = () => (failed = true);
    const values: string[] = [];
    for (let at = 0; !failed; at++) {
      try {
        append(log, `${at}`.padEnd(100, '.'));
        values.push(`${at}`);
        await log.flush();
      } catch {
        values.pop();
      }
    }
    await log.close();
    sim.capacityBytes = 1e6;
    sim.crash();
    const again = await fixture.open();
    const kept = (await recordsOf(again)).map(({ value }) => Number.parseInt(Buffer.from(value!).toString(), 10));
    expect(kept.slice(0, values.length)).toEqual(values.map(Number));
    await again.close();
  });
});

describe.each(['os', 'interval'] as const)('a transaction marker with flush=%s', (flush) => {
  it.each(['leader', 'follower'])('is synced before a %s counts it as durable, unlike later records', async (role) => {
    const { log, disk } = await prepared(new CountingDisk(), flush);
    const syncsWhenDurable: number[] = [];
    log.onDurable = () => syncsWhenDurable.push(disk.syncs);
    const options = { crc32c, producerId: 1n, producerEpoch: 0 };
    const marker = RecordBatch.parse(buildEndTransactionMarker({ type: 'ABORT', coordinatorEpoch: 1 }, 1000, options));
    if (role === 'leader') log.appendAsLeader(marker, 0 as Epoch);
    else log.appendAsFollower([marker]);
    await until('the marker is durable', () => log.durableEnd === 1);
    append(log, 'later');
    await until('the record is durable', () => log.durableEnd === 2);
    expect(syncsWhenDurable).toEqual([1, 1]);
  });
});

describe.each(['os', 'interval'] as const)('a transaction’s record with flush=%s', (flush) => {
  it.each(['leader', 'follower'])('is synced before a %s counts it as durable', async (role) => {
    const { log, disk } = await prepared(new CountingDisk(), flush);
    const syncsWhenDurable: number[] = [];
    log.onDurable = () => syncsWhenDurable.push(disk.syncs);
    const batch = batchOf(['paid'], { producerId: 1n, producerEpoch: 0, baseSequence: 0, isTransactional: true });
    if (role === 'leader') log.appendAsLeader(batch, 0 as Epoch);
    else log.appendAsFollower([batch]);
    await until('the record is durable', () => log.durableEnd === 1);
    expect(syncsWhenDurable).toEqual([1]);
  });
});

it('does not sync a queue’s journal with flush=os, although its batches are control batches', async () => {
  const { log, disk } = await prepared(new CountingDisk(), 'os');
  log.appendAsLeader(batchOf(['leased'], { isControl: true }), 0 as Epoch);
  await until('the batch is durable', () => log.durableEnd === 1);
  expect(disk.syncs).toBe(0);
});
