import { describe, expect, it } from '@jest/globals';
import { type Epoch, nodeId, silentLogger, type Uuid, utf8, ZERO_UUID } from '@trunkline/kernel';
import { DEFAULT_LOG_CONFIG, PartitionLog } from '@trunkline/broker-log';
import { compression, crc32c } from '@trunkline/platform';
import { buildBatch, RecordBatch } from '@trunkline/kafka-records';
import { GatedDisk, ManualClock, SimDisk, until } from '@trunkline/test-support';
import { Purgatory } from '../replica/purgatory.js';
import { Partition } from '../replica/partition.js';
import { MemoryBudget } from '../server/memory-budget.js';
import { FetchPartition } from './fetch-partition.js';
import { DelayedFetch, type FetchParams } from './delayed-fetch.js';
import type { PartitionRead } from './partition-read.js';

const HERE = nodeId(1);
const LEADER = { leaderEpoch: 0 as Epoch, partitionEpoch: 0, leader: HERE, replicas: [HERE], isr: [HERE] };
const CONTEXT = {
  nodeId: HERE,
  lagMaxMs: 1000,
  brokerEpoch: () => 1n,
  eligibleEpoch: () => 1n,
  monotonicMs: () => 0,
  hasProposal: () => {},
};
const CONFIG = {
  ...DEFAULT_LOG_CONFIG,
  flush: 'os',
  timestampBeforeMaxMs: Number.MAX_SAFE_INTEGER,
  timestampAfterMaxMs: 3_600_000,
  compressionType: 'producer',
  minInSyncReplicas: 1,
} as const;
const CONSUMER = { readCommitted: false, leaderOnly: true, replica: undefined, nearest: () => undefined };
const batch = (): RecordBatch => RecordBatch.parse(buildBatch([{ value: utf8('x'), timestampMs: 1 }], { crc32c }));
const SIZE = batch().sizeBytes;

/** Opens two partitions. The `coldBatches` of `a` are only on disk. */
async function setUp(coldBatches: number) {
  const disk = new GatedDisk(new SimDisk({ seed: 1 }));
  const clock = new ManualClock();
  const open = async (topic: string): Promise<Partition> => {
    const identity = { topic, topicId: 'aaaaaaaaaaaaaaaaaaaaaA' as Uuid, partition: 0 };
    const logOptions = { disk, clock, crc32c, compression, logger: silentLogger, clean: false };
    const log = await PartitionLog.open({ ...logOptions, dir: `/data/${topic}-0`, identity, config: CONFIG });
    return Partition.open(
      { topic, topicId: identity.topicId, index: 0, log, config: CONFIG, context: CONTEXT },
      LEADER,
    );
  };
  const before = await open('a');
  for (let left = coldBatches; left > 0; left--) before.append(batch(), undefined);
  await before.log.flush();
  await before.log.close();
  const partitions = new Map([
    ['a', await open('a')],
    ['b', await open('b')],
  ]);
  const delayed = new Purgatory(clock);
  const memory = new MemoryBudget(SIZE * 8);
  const connection = { connectionId: 1, closed: new AbortController().signal };
  const paramsOf = (offset: number, partitionMaxBytes: number) => ({
    currentLeaderEpoch: -1,
    fetchOffset: BigInt(offset),
    lastFetchedEpoch: -1,
    partitionMaxBytes,
  });
  const run = (
    request: readonly (readonly [string, number])[],
    params: Partial<FetchParams> = {},
    bytesMax = 1_000_000,
  ) => {
    const all = { maxWaitMs: 60_000, minBytes: 1, bytesMax: 1_000_000, reader: CONSUMER, ...params };
    const fetched = request.map(
      ([topic, offset]) => new FetchPartition(topic, ZERO_UUID, 0, paramsOf(offset, bytesMax)),
    );
    const find = (of: FetchPartition) => partitions.get(of.topic ?? '') ?? ('UNKNOWN_TOPIC_OR_PARTITION' as const);
    return new DelayedFetch(fetched, all, { find, delayed, memory }, connection).run();
  };
  return { memory, disk, clock, delayed, run, a: partitions.get('a')!, b: partitions.get('b')! };
}

const sizes = (reads: readonly PartitionRead[]): number[] => reads.map(({ sizeBytes }) => sizeBytes);

describe('a fetch', () => {
  it('does not miss records that arrive while it reads the disk', async () => {
    const { disk, run, b } = await setUp(2);
    disk.hold('read');
    const response = Promise.resolve(
      run(
        [
          ['b', 0],
          ['a', 0],
        ],
        { minBytes: SIZE * 3 },
      ),
    );
    await until('the read has started', () => disk.held > 0);
    b.append(batch(), undefined);
    await until('it is committed', () => b.highWatermark === 1);
    disk.release();
    expect(sizes(await response)).toEqual([SIZE, SIZE * 2]);
  });

  it('stays within the remaining response budget, but returns at least one batch', async () => {
    const { memory, run } = await setUp(12);
    memory.take(SIZE * 5);
    expect(sizes(await run([['a', 0]]))).toEqual([SIZE * 3]);
    memory.take(SIZE * 3);
    expect(sizes(await run([['a', 0]]))).toEqual([SIZE]);
    memory.give(SIZE * 8);
    expect(memory.takenBytes).toBe(0);
  });

  it('reserves memory for the duration of a disk read', async () => {
    const { disk, memory, run } = await setUp(12);
    disk.hold('read');
    const first = Promise.resolve(run([['a', 0]]));
    await until('the read has started', () => disk.held > 0);
    const second = Promise.resolve(run([['a', 0]]));
    disk.release();
    expect([sizes(await first), sizes(await second)]).toEqual([[SIZE * 8], [SIZE]]);
    expect(memory.takenBytes).toBe(0);
  });

  it('returns everything that was appended in the tick in which it completes', async () => {
    const { run, a, b } = await setUp(0);
    const request = [
      ['a', 0],
      ['b', 0],
    ] as const;
    const response = Promise.resolve(run(request));
    a.append(batch(), undefined);
    a.append(batch(), undefined);
    b.append(batch(), undefined);
    expect(sizes(await response)).toEqual([SIZE * 2, SIZE]);
  });

  it('notices a partition that failed while it read the disk', async () => {
    const { disk, run, b } = await setUp(2);
    disk.hold('read');
    const response = Promise.resolve(
      run(
        [
          ['b', 0],
          ['a', 0],
        ],
        { minBytes: SIZE * 9 },
      ),
    );
    await until('the read has started', () => disk.held > 0);
    b.delete();
    disk.release();
    expect((await response).map(({ errorCode }) => errorCode)).toEqual([3, 0]);
  });

  it('does not count bytes before the requested offset', async () => {
    const { clock, delayed, run, a, b } = await setUp(5);
    for (let left = 5; left > 0; left--) b.append(batch(), undefined);
    await until('it is committed', () => b.highWatermark === 5);
    const response = Promise.resolve(
      run(
        [
          ['a', 5],
          ['b', 5],
        ],
        { minBytes: SIZE * 2 },
      ),
    );
    b.append(batch(), undefined);
    await until('it is committed', () => b.highWatermark === 6);
    expect(delayed.waiting).toBe(1);
    a.append(batch(), undefined);
    expect(sizes(await response)).toEqual([SIZE, SIZE]);
    expect([delayed.waiting, clock.pending <= 1]).toEqual([0, true]);
  });

  it('counts at most the partition limit of each partition', async () => {
    const { clock, delayed, run, a, b } = await setUp(0);
    const request = [
      ['a', 0],
      ['b', 0],
    ] as const;
    const response = Promise.resolve(run(request, { minBytes: SIZE * 2 }, SIZE));
    for (let left = 5; left > 0; left--) b.append(batch(), undefined);
    await until('it is committed', () => b.highWatermark === 5);
    expect(delayed.waiting).toBe(1);
    clock.advance(61_000);
    expect(sizes(await response)).toEqual([0, SIZE]);
    const again = Promise.resolve(run(request, { minBytes: SIZE * 2 }, SIZE));
    a.append(batch(), undefined);
    expect(sizes(await again)).toEqual([SIZE, SIZE]);
  });

  it('caps min_bytes at max_bytes', async () => {
    const { run, b } = await setUp(0);
    const response = Promise.resolve(run([['b', 0]], { minBytes: SIZE * 9, bytesMax: SIZE }));
    b.append(batch(), undefined);
    expect(sizes(await response)).toEqual([SIZE]);
  });

  it('completes when the leader changes', async () => {
    const { run, b } = await setUp(0);
    const response = Promise.resolve(run([['b', 0]]));
    await b.become({ ...LEADER, leaderEpoch: 1 as Epoch, leader: nodeId(2), replicas: [HERE, nodeId(2)] });
    expect((await response).map(({ errorCode }) => errorCode)).toEqual([6]);
  });
});
