import { describe, expect, it } from '@jest/globals';
import {
  type CommitAnswer,
  DEFAULT_GROUP_CONFIG,
  DEFAULT_SHARD_RUNTIME_CONFIG,
  type GroupInput,
  type GroupRecord,
  GroupShard,
  type ShardProducer,
  ShardRuntime,
  groupRecordCodec,
} from '@trunkline/broker-coordinator';
import { type Disk, type Epoch, type Uuid, ZERO_UUID, nodeId, silentLogger, utf8 } from '@trunkline/kernel';
import { DEFAULT_LOG_CONFIG, PartitionLog } from '@trunkline/broker-log';
import type { TopicConfig } from '@trunkline/broker-metadata';
import { compression, crc32c, nodeClock } from '@trunkline/platform';
import { ManualClock, SimDisk, SimRandom } from '@trunkline/test-support';
import { Partition } from '../replica/partition.js';
import { PartitionShardLog } from './partition-shard-log.js';

const SEEDS = Number(process.env['CRASH_SEEDS'] ?? 25);
const TOPIC_ID = 'aaaaaaaaaaaaaaaaaaaaaA' as Uuid;
const KEYS = 12;

/** Small segments, so that a snapshot frees whole segments. */
const CONFIG: TopicConfig = {
  ...DEFAULT_LOG_CONFIG,
  segmentBytesMax: 4_096,
  compacts: true,
  deletes: false,
  timestampBeforeMaxMs: Number.MAX_SAFE_INTEGER,
  timestampAfterMaxMs: 3_600_000,
  compressionType: 'producer',
  minInSyncReplicas: 1,
};

async function openLog(disk: Disk): Promise<PartitionShardLog> {
  await disk.makeDir('/data/__consumer_offsets-0');
  for (const dir of ['/data', '/']) await disk.syncDir(dir); // As the log manager does.
  const identity = { topic: '__consumer_offsets', topicId: TOPIC_ID, partition: 0 };
  const context = { disk, clock: new ManualClock(), crc32c, compression, logger: silentLogger };
  const log = await PartitionLog.open({
    ...context,
    dir: '/data/__consumer_offsets-0',
    identity,
    config: CONFIG,
    clean: false,
  });
  const here = nodeId(1);
  const state = { leaderEpoch: 1 as Epoch, partitionEpoch: 0, leader: here, replicas: [here], isr: [here] };
  const replication = {
    nodeId: here,
    lagMaxMs: 1000,
    brokerEpoch: () => 1n,
    eligibleEpoch: () => 1n,
    monotonicMs: () => 0,
    hasProposal: () => {},
  };
  const partition = await Partition.open(
    { topic: identity.topic, topicId: TOPIC_ID, index: 0, log, config: CONFIG, context: replication },
    state,
  );
  return new PartitionShardLog(partition, crc32c, compression);
}

type Runtime = ShardRuntime<GroupInput, GroupRecord, GroupShard>;

async function openShard(log: PartitionShardLog): Promise<Runtime> {
  const runtime: Runtime = new ShardRuntime({
    name: 'shard',
    config: { ...DEFAULT_SHARD_RUNTIME_CONFIG, snapshotBytesMin: 3_000 },
    clock: nodeClock,
    logger: silentLogger,
    log,
    codec: groupRecordCodec,
    create: () => new GroupShard(DEFAULT_GROUP_CONFIG),
  });
  await runtime.load();
  return runtime;
}

function commit(runtime: Runtime, partition: number, offset: number, producer?: ShardProducer): Promise<CommitAnswer> {
  const offsets = [
    { topic: 't', topicId: ZERO_UUID, partition, offset: BigInt(offset), leaderEpoch: -1, metadata: 'm'.repeat(40) },
  ];
  const claim = { groupId: 'g', generation: -1, memberId: '', instanceId: null };
  const request = { ...claim, unknownGroup: 'ILLEGAL_GENERATION' as const, retentionMs: -1, offsets };
  const transaction = producer && { transaction: { producer } };
  return runtime.submit((reply) => ({ kind: 'commit', request: { ...request, ...transaction }, reply }));
}

function committed(runtime: Runtime, partition: number): number {
  return Number(runtime.machine.offset('g', 't', partition)?.offset ?? -1n);
}

describe('a shard over a partition’s log', () => {
  it('loses nothing that it acknowledged in any power cut, and keeps its log small', async () => {
    let snapshots = 0;
    let acknowledgedInAll = 0;
    for (let seed = 1; seed <= SEEDS; seed++) {
      const disk = new SimDisk({ seed, jitter: 3 });
      const random = new SimRandom(seed * 7_919);
      const acknowledged = new Map<number, number>();
      const sent = new Map<number, number>();
      for (let lifecycle = 0; lifecycle < 4; lifecycle++) {
        const log = await openLog(disk.process());
        const runtime = await openShard(log);
        for (let key = 0; key < KEYS; key++) {
          const stored = committed(runtime, key);
          const response = `seed ${seed} life ${lifecycle} key ${key}: stored ${stored}, acknowledged ${acknowledged.get(key)}`;
          expect([response, stored >= (acknowledged.get(key) ?? -1)]).toEqual([response, true]);
          expect([response, stored <= (sent.get(key) ?? -1)]).toEqual([response, true]);
        }
        if (log.partition.log.startOffset > 0) snapshots += 1;
        expect(log.partition.log.sizeBytes).toBeLessThan(5 * CONFIG.segmentBytesMax);
        disk.powerFailsAt = disk.acts + random.below(400);
        for (let round = 0; round < 60; round++) {
          const responses = Array.from({ length: 1 + random.below(3) }, async () => {
            const key = random.below(KEYS);
            const offset = (sent.get(key) ?? 0) + 1;
            sent.set(key, offset);
            await commit(runtime, key, offset);
            acknowledged.set(key, Math.max(offset, acknowledged.get(key) ?? -1));
            acknowledgedInAll += 1;
          });
          const results = await Promise.allSettled(responses);
          if (results.some(({ status }) => status === 'rejected')) break;
        }
        runtime.close();
        if (random.below(3) === 0) disk.kill();
        else disk.crash();
      }
    }
    expect(snapshots).toBeGreaterThan(SEEDS);
    expect(acknowledgedInAll).toBeGreaterThan(20 * SEEDS);
  }, 60_000);

  it('keeps a transaction open through snapshots and power cuts, and its log small', async () => {
    const open = { producerId: 1n, producerEpoch: 0 };
    const busy = { producerId: 2n, producerEpoch: 0 };
    const commitOf = (producer: ShardProducer) => ({ ...producer, committed: true, coordinatorEpoch: 0 });
    for (let seed = 1; seed <= SEEDS / 3; seed++) {
      const disk = new SimDisk({ seed, jitter: 3 });
      const random = new SimRandom(seed);
      let log = await openLog(disk.process());
      let runtime = await openShard(log);
      await commit(runtime, 0, 1);
      await commit(runtime, 0, 2, open);
      await commit(runtime, 1, 3, open);
      await commit(runtime, 1, 4);
      let acknowledged = -1;
      for (let lifecycle = 0; lifecycle < 4; lifecycle++) {
        disk.powerFailsAt = disk.acts + 50 + random.below(200);
        await expect(async () => {
          for (;;) {
            await commit(runtime, 2, acknowledged + 1, busy);
            await runtime.writeMarker(commitOf(busy));
            acknowledged += 1;
          }
        }).rejects.toThrow('COORDINATOR');
        runtime.close();
        disk.crash();
        log = await openLog(disk.process());
        runtime = await openShard(log);
        expect([acknowledged, acknowledged + 1]).toContain(committed(runtime, 2));
        expect(log.partition.log.sizeBytes).toBeLessThan(5 * CONFIG.segmentBytesMax);
      }
      expect(log.partition.log.startOffset).toBeGreaterThan(4);
      expect(committed(runtime, 0)).toBe(1);
      await runtime.writeMarker(commitOf(open));
      await runtime.writeMarker(commitOf(busy));
      expect([committed(runtime, 0), committed(runtime, 1)]).toEqual([2, 4]);
      expect(log.partition.lastStableOffset).toBe(log.endOffset);
      runtime.close();
    }
  }, 60_000);

  it('reads from a start offset in the middle of a batch', async () => {
    const log = await openLog(new SimDisk({ seed: 1 }).process());
    const record = (name: string) => ({ key: utf8(name), value: utf8('v') });
    await log.append([record('a'), record('b'), record('c')], 1);
    await log.append([record('d')], 1);
    await log.advanceStart(1);
    const keys: string[] = [];
    for await (const chunk of log.readAll()) for (const { key } of chunk) keys.push(new TextDecoder().decode(key));
    expect(keys).toEqual(['b', 'c', 'd']);
    expect(log.endOffset).toBe(4);
  });

  it('splits large appends into several batches, and resolves only when all are committed', async () => {
    const log = await openLog(new SimDisk({ seed: 1 }).process());
    const large = { key: utf8('k'), value: new Uint8Array(700) };
    await log.append(
      Array.from({ length: 5 }, () => large),
      1,
    );
    expect(log.endOffset).toBe(5);
    log.partition.delete();
    expect(() => log.append([large], 1)).toThrow('UNKNOWN_TOPIC_OR_PARTITION');
  });
});
