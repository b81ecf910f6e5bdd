import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { silentLogger, utf8 } from '@trunkline/kernel';
import { crc32c } from '@trunkline/platform';
import { CreateTopics, errorName, Fetch, Produce } from '@trunkline/kafka-protocol';
import { batchesIn, buildBatch } from '@trunkline/kafka-records';
import { ManualClock, startTestCluster, type TestCluster, until } from '@trunkline/test-support';
import { LateTransactions } from './late-transactions.js';

const ABORT = { type: 'ABORT', producerId: 5n, producerEpoch: 0, coordinatorEpoch: 1, transactionVersion: 1 } as const;

let cluster: TestCluster;
afterEach(async () => {
  jest.restoreAllMocks();
  await cluster.stop();
});

const componentsOf = (node: number) => cluster.node(node).broker.components;

/** Opens a transaction at offset 0 of a partition that node 2 leads. No coordinator knows it. */
async function start(brokerIds: number[]) {
  const config = { 'transaction.partition.verification.enable': 'false', flush: 'os' };
  cluster = await startTestCluster({ nodes: Math.max(...brokerIds), config });
  const assignments = [{ partitionIndex: 0, brokerIds }];
  const topic = { name: 't', numPartitions: -1, replicationFactor: -1, assignments, configs: [] };
  await cluster.send(2, CreateTopics, 7, { topics: [topic], timeoutMs: 10_000 });
  await write(0);
}

async function write(baseSequence: number) {
  const options = { crc32c, producerId: 5n, producerEpoch: 0, baseSequence, isTransactional: true };
  const records = buildBatch([{ value: utf8('value'), timestampMs: Date.now() }], options);
  const topicData = [{ name: 't', partitionData: [{ index: 0, records }] }];
  const response = await cluster.send(2, Produce, 9, { transactionalId: 'tx', acks: -1, timeoutMs: 10_000, topicData });
  expect(errorName(response.responses[0]!.partitionResponses[0]!.errorCode)).toBe('NONE');
}

async function readCommitted(node: number, maxWaitMs = 0) {
  const topics = [{ topic: 't', partitions: [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1 << 20 }] }];
  const request = { maxWaitMs, minBytes: 1, isolationLevel: 1, topics, forgottenTopicsData: [] };
  const { records, ...rest } = (await cluster.send(node, Fetch, 12, request)).responses[0]!.partitions[0]!;
  return { ...rest, batches: [...batchesIn(records!)].length };
}
const ABORTED = { batches: 2, lastStableOffset: 2n, abortedTransactions: [{ producerId: 5n, firstOffset: 0n }] };

describe('a transaction in a replicated partition', () => {
  it('is stable only once its marker is replicated, and then also on a follower', async () => {
    await start([2, 3]);
    const onFollower = readCommitted(3, 60_000);
    const written = componentsOf(2).markers.write(ABORT, 't', 0);
    const { log, lastStableOffset } = componentsOf(2).replicas.mustFind('t', 0);
    expect([log.endOffset, lastStableOffset]).toEqual([2, 0]);
    await written;
    expect(await readCommitted(2)).toMatchObject(ABORTED);
    expect(await onFollower).toMatchObject(ABORTED);
    await expect(componentsOf(3).markers.write(ABORT, 't', 0)).rejects.toThrow('NOT_LEADER_OR_FOLLOWER');
  });

  it('stays open on the next leader, and its outcome reaches a replica that lost its disk', async () => {
    await start([2, 3]);
    await cluster.stopNode(2);
    await until('node 3 leads', () => componentsOf(3).replicas.mustFind('t', 0).follower === undefined);
    await until('node 3 serves', async () => (await readCommitted(3)).highWatermark === 1n);
    expect(await readCommitted(3)).toMatchObject({ batches: 0, lastStableOffset: 0n });
    await componentsOf(3).markers.write(ABORT, 't', 0);
    await cluster.restart(2, { wiped: true });
    await until('node 2 has caught up', async () => (await readCommitted(2)).highWatermark === 2n);
    expect(await readCommitted(2)).toMatchObject(ABORTED);
  });
});

describe('a hanging transaction', () => {
  // Each snapshot of `__consumer_offsets` writes the pending offsets again, under the id of their producer.
  it('is found although it is still written to', async () => {
    await start([2]);
    const { clock, replicas } = componentsOf(2);
    const [manual, startedMs] = [new ManualClock(), clock.nowMs()];
    const nowMs = () => startedMs + elapsedMs;
    let elapsedMs = 0;
    for (const each of [clock, manual]) jest.spyOn(each, 'nowMs').mockImplementation(nowMs);
    const partitions = () => replicas.partitions();
    const late = new LateTransactions({ clock: manual, logger: silentLogger, timeoutMsMax: 60_000, partitions });
    late.start();
    const found: number[] = [];
    for (let minute = 1; minute <= 7; minute++) {
      elapsedMs += 60_001;
      manual.advance(60_000);
      await write(minute);
      found.push(late.find().length);
    }
    expect(found).toEqual([0, 0, 0, 0, 0, 1, 1]);
  });

  it('shows in health, the metrics and the log until it is aborted', async () => {
    await start([2]);
    const { broker } = cluster.node(2);
    const { clock, replicas, markers } = broker.components;
    const seen = () => [broker.problems(), broker.stats().lateTransactions, broker.stats().lastStableOffsetLagMax];
    expect(seen()).toEqual([[], 0, 1]);
    const laterMs = clock.nowMs() + 21 * 60_000;
    const now = jest.spyOn(clock, 'nowMs').mockReturnValue(laterMs);
    const message = expect.stringContaining('abort --topic t --partition 0 --start-offset 0');
    expect(seen()).toEqual([[{ severity: 'degraded', message }], 1, 1]);
    now.mockRestore();

    const [manual, warn] = [new ManualClock(), jest.fn()];
    jest.spyOn(manual, 'nowMs').mockReturnValue(laterMs);
    const logger = { ...silentLogger, warn };
    new LateTransactions({ clock: manual, logger, timeoutMsMax: 1, partitions: () => replicas.partitions() }).start();
    manual.advance(180_000);
    expect(warn.mock.calls).toEqual([[message]]);

    await markers.write(ABORT, 't', 0);
    expect(seen()).toEqual([[], 0, 0]);
  });
});
