import { beforeEach, describe, expect, it } from '@jest/globals';
import { type Epoch, type Offset, silentLogger, type Uuid } from '@trunkline/kernel';
import { compression, crc32c } from '@trunkline/platform';
import type { RecordBatch } from '@trunkline/kafka-records';
import { batchOf, ManualClock, SimDisk } from '@trunkline/test-support';
import { DEFAULT_LOG_CONFIG, LogManager, type PartitionLog } from '../index.js';

const MIB = 1024 * 1024;
const CAPACITY = 8 * MIB;
const RESERVE = 4 * MIB;
const BATCH = 100_000;

let disk: SimDisk;
let clock: ManualClock;
beforeEach(() => {
  disk = new SimDisk({ seed: 1, capacityBytes: CAPACITY });
  clock = new ManualClock();
});

async function open(reserveBytes = RESERVE): Promise<LogManager> {
  await disk.makeDir('/data');
  const deps = { disk, clock, crc32c, compression, logger: silentLogger };
  return LogManager.open({ ...deps, dir: '/data', config: { reserveBytes } });
}

function logOf(manager: LogManager, topic: string): Promise<PartitionLog> {
  const identity = { topic, topicId: topic.padEnd(22, 'x') as Uuid, partition: 0 };
  return manager.openLog(identity, { ...DEFAULT_LOG_CONFIG, flush: 'os' });
}

function batchAt(baseOffset: number): RecordBatch {
  const batch = batchOf([{ value: new Uint8Array(BATCH), timestampMs: 1_000 }]);
  batch.assign(baseOffset as Offset, 0 as Epoch);
  return batch;
}

const produce = (log: PartitionLog) => log.appendAsLeader(batchAt(0), 0 as Epoch);
const copy = (log: PartitionLog) => log.appendAsFollower([batchAt(log.endOffset)]);

/** Appends until an append is rejected, without giving a space check time to run. Returns the error message. */
function fill(log: PartitionLog, append: (log: PartitionLog) => void): string {
  for (let at = 0; at < CAPACITY / BATCH; at++) {
    try {
      append(log);
    } catch (reason) {
      return String(reason);
    }
  }
  return 'no append was rejected';
}

async function freeAfterFlush(log: PartitionLog): Promise<number> {
  await log.flush();
  return (await disk.space()).freeBytes;
}

describe('the disk space reserve', () => {
  it('is not used by a burst from producers, and only half of it is used by followers', async () => {
    const manager = await open();
    const [led, followed] = [await logOf(manager, 'led'), await logOf(manager, 'followed')];
    expect(fill(led, produce)).toContain('KAFKA_STORAGE_ERROR: the disk is almost full');
    expect(manager.isFull).toBe(true);
    const left = await freeAfterFlush(led);
    expect([left < RESERVE, left > RESERVE - 2 * BATCH]).toEqual([true, true]);

    copy(followed);
    expect(fill(followed, copy)).toContain('KAFKA_STORAGE_ERROR: the disk is almost full');
    const rest = await freeAfterFlush(followed);
    expect([rest < RESERVE / 2, rest > RESERVE / 2 - 2 * BATCH]).toEqual([true, true]);
    expect(manager.hasFailed).toBe(false);
    await manager.close();
  });

  it('is available to internal topics, and is restored by deletions', async () => {
    const manager = await open();
    const [led, offsets] = [await logOf(manager, 'led'), await logOf(manager, '__consumer_offsets')];
    fill(led, copy);
    produce(offsets);
    copy(offsets);
    await offsets.flush();
    await manager.deleteLog(led.identity);
    const again = await logOf(manager, 'again');
    while (manager.isFull) {
      clock.advance(1_000);
      await new Promise((resolve) => setImmediate(resolve));
    }
    produce(again);
    await manager.close();
  });

  it('is kept when other processes fill the volume, because free space is rechecked during appends', async () => {
    const manager = await open();
    const led = await logOf(manager, 'led');
    const other = await disk.open('/others');
    for (let at = 0; at < 20 && !manager.isFull; at++) {
      for (let batch = 0; batch < 2; batch++) tryProduce(led);
      await other.write(2 * BATCH * at, [new Uint8Array(2 * BATCH)]);
      await led.flush();
      await new Promise((resolve) => setImmediate(resolve));
    }
    expect(manager.isFull).toBe(true);
    expect((await disk.space()).freeBytes).toBeGreaterThan(RESERVE / 2);
    await manager.close();
  });

  it('can be disabled', async () => {
    const manager = await open(0);
    const led = await logOf(manager, 'led');
    for (let at = 0; at < 60; at++) produce(led);
    await led.flush();
    expect((await disk.space()).freeBytes).toBeLessThan(RESERVE);
    await manager.close();
  });
});

/** Appends one batch if there is space for it. */
function tryProduce(log: PartitionLog): void {
  try {
    produce(log);
  } catch (reason) {
    expect(String(reason)).toContain('the disk is almost full');
  }
}
