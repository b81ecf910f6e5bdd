import { describe, expect, it } from '@jest/globals';
import { type Epoch, type Offset, silentLogger, utf8, type Uuid } from '@trunkline/kernel';
import { compression, crc32c } from '@trunkline/platform';
import { buildBatch, RecordBatch } from '@trunkline/kafka-records';
import { ManualClock, SimDisk } from '@trunkline/test-support';
import { DEFAULT_LOG_CONFIG, PartitionLog } from '../index.js';

const EPOCH = 0 as Epoch;

function open(disk: SimDisk, clock: ManualClock): Promise<PartitionLog> {
  return PartitionLog.open({
    disk: disk.process(),
    clock,
    crc32c,
    compression,
    logger: silentLogger,
    dir: '/t-0',
    identity: { topic: 't', topicId: 'tttttttttttttttttttttt' as Uuid, partition: 0 },
    config: { ...DEFAULT_LOG_CONFIG, retentionMs: 1000, segmentMs: 500 },
    clean: false,
  });
}

function batchFrom(baseSequence: number, timestampMs: number): RecordBatch {
  const producer = { producerId: 7n, producerEpoch: 0, baseSequence };
  return RecordBatch.parse(buildBatch([{ value: utf8('x'), timestampMs }], { crc32c, ...producer }));
}

/** Creates a log with two acknowledged batches from one producer, each in its own segment. */
async function logOfTwo(disk: SimDisk, clock: ManualClock): Promise<PartitionLog> {
  const log = await open(disk, clock);
  for (const sequence of [0, 1]) {
    log.appendAsLeader(batchFrom(sequence, clock.nowMs()), EPOCH);
    await log.flush();
    await log.checkpoint();
    clock.advance(600);
  }
  return log;
}

describe('producer state', () => {
  it('survives a power failure at any disk operation while retention removes all segments', async () => {
    for (let cut = 1; cut <= 60; cut++) {
      const [disk, clock] = [new SimDisk({ seed: cut, odds: { keptPercent: 0 } }), new ManualClock()];
      const log = await logOfTwo(disk, clock);
      clock.advance(2000);
      disk.powerFailsAt = disk.acts + cut;
      for (let round = 0; round < 3; round++) await log.applyRetention(clock.nowMs()).catch(() => {});
      disk.crash();
      const after = await open(disk, clock);
      expect(after.endOffset).toBe(2);
      expect(after.activeProducers()[0]).toMatchObject({ producerId: 7n, lastSequence: 1 });
      expect(after.appendAsLeader(batchFrom(2, clock.nowMs()), EPOCH)).toMatchObject({ baseOffset: 2 });
    }
  });

  it('survives a power failure at any disk operation while a request deletes all records', async () => {
    for (let cut = 1; cut <= 60; cut++) {
      const [disk, clock] = [new SimDisk({ seed: cut, odds: { keptPercent: 0 } }), new ManualClock()];
      const log = await logOfTwo(disk, clock);
      disk.powerFailsAt = disk.acts + cut;
      const busy = log.checkpoint().catch(() => {});
      const deleted = log.advanceStartOffset(2 as Offset).catch(() => {});
      clock.advance(2000);
      log.appendAsLeader(batchFrom(2, clock.nowMs()), EPOCH); // Rolls while the deletion is queued.
      await Promise.all([busy, deleted, log.flush().catch(() => {})]);
      await log.applyRetention(clock.nowMs()).catch(() => {});
      disk.crash();
      const after = await open(disk, clock);
      const last = after.activeProducers()[0]?.lastSequence;
      expect(last).toBe(after.endOffset - 1);
      const again = after.appendAsLeader(batchFrom(1, clock.nowMs()), EPOCH);
      expect(again).toMatchObject({ baseOffset: 1, duplicate: true });
    }
  });
});
