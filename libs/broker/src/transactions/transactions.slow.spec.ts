import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { crc32c, nodeClock } from '@trunkline/platform';
import {
  AddOffsetsToTxn,
  CreateTopics,
  DeleteTopics,
  DescribeTransactions,
  EndTxn,
  FindCoordinator,
  InitProducerId,
  Produce,
  errorName,
} from '@trunkline/kafka-protocol';
import { BatchBuilder, batchesIn, endTransactionMarkerOf } from '@trunkline/kafka-records';
import {
  RecordingLogger,
  type TestBroker,
  type TestCluster,
  startTestBroker,
  startTestCluster,
  until,
} from '@trunkline/test-support';
import { ApiError, type Clock, type Offset } from '@trunkline/kernel';
import type { Broker } from '../broker.js';
import { PartitionShardLog } from '../groups/partition-shard-log.js';

const transactionalId = 'tx';
const STATE_TOPIC = '__transaction_state';

type Node = Pick<TestBroker, 'send' | 'broker'>;
interface Identity {
  readonly producerId: bigint;
  readonly producerEpoch: number;
}

/** Repeats a request until it succeeds, as a client does during a failover. */
function succeeded<Response extends { errorCode: number }>(what: string, send: () => Promise<Response>) {
  return until(what, () =>
    send().then(
      (response) => (response.errorCode === 0 ? response : undefined),
      () => undefined,
    ),
  );
}

/** A transactional producer of version 2. `leader` returns the node that currently leads a topic's only partition. */
function producerOn(leader: (topic: string) => Node) {
  return {
    init: (transactionTimeoutMs = 60_000): Promise<Identity> =>
      succeeded('a producer id', async () =>
        leader(STATE_TOPIC).send(InitProducerId, 5, { transactionalId, transactionTimeoutMs }),
      ),
    write: (name: string, { producerId, producerEpoch }: Identity) =>
      succeeded(`a write to ${name}`, async () => {
        const builder = new BatchBuilder({ crc32c, producerId, producerEpoch, baseSequence: 0, isTransactional: true });
        builder.add({ key: null, value: Uint8Array.of(1), timestampMs: Date.now() });
        const topicData = [{ name, partitionData: [{ index: 0, records: builder.build() }] }];
        const response = await leader(name).send(Produce, 12, {
          transactionalId,
          acks: -1,
          timeoutMs: 5_000,
          topicData,
        });
        return response.responses[0]!.partitionResponses[0]!;
      }),
    commit: ({ producerId, producerEpoch }: Identity): Promise<Identity> =>
      succeeded('the commit', async () =>
        leader(STATE_TOPIC).send(EndTxn, 5, { transactionalId, producerId, producerEpoch, committed: true }),
      ),
    reaches: (state: string) =>
      until(state, async () => {
        const response = await leader(STATE_TOPIC).send(DescribeTransactions, 0, {
          transactionalIds: [transactionalId],
        });
        return response.transactionStates[0]!.transactionState === state;
      }),
    /** The stable batches of a topic. A marker that was sent again is shown once. */
    async stable(name: string): Promise<string> {
      const partition = leader(name).broker.components.replicas.partition(name, 0)!;
      await until('no transaction is open', () => partition.lastStableOffset === partition.log.endOffset);
      const { chunks } = await partition.read(0 as Offset, partition.lastStableOffset, 1e6, true);
      const batches = chunks.flatMap((chunk) => [...batchesIn(chunk)]);
      const kinds = batches.map((batch) => (batch.isControl ? endTransactionMarkerOf(batch)!.type : 'data'));
      return kinds.filter((kind, at) => kind === 'data' || kind !== kinds[at - 1]).join(' ');
    },
  };
}

/** Makes the markers of a topic fail on a broker, and returns the number of attempts so far. */
function blockMarkers({ components }: Broker, topic: string): () => number {
  let attempts = 0;
  const { markers } = components;
  const write = markers.write.bind(markers);
  markers.write = (marker, name, index) => {
    if (name !== topic) return write(marker, name, index);
    attempts += 1;
    return Promise.reject(new ApiError('KAFKA_STORAGE_ERROR', 'blocked by the test'));
  };
  return () => attempts;
}

describe('on a single node', () => {
  let node: TestBroker;
  let aheadMs: number;
  let wallAheadMs: number;
  let logger: RecordingLogger;
  const producer = producerOn(() => node);
  const problems = () => node.broker.problems().map(({ message }) => message);

  async function start(config: Record<string, string> = {}): Promise<void> {
    aheadMs = wallAheadMs = 0;
    logger = new RecordingLogger();
    const clock: Clock = {
      nowMs: () => nodeClock.nowMs() + wallAheadMs,
      monotonicMs: () => nodeClock.monotonicMs() + aheadMs,
      after: (delayMs, run) => nodeClock.after(delayMs, run),
    };
    node = await startTestBroker({ clock, logger, config: { 'offsets.topic.num.partitions': '1', ...config } });
    await createTopics('a', 'b');
    await node.send(FindCoordinator, 3, { keyType: 1, key: transactionalId });
  }

  async function createTopics(...names: string[]): Promise<void> {
    const topics = names.map((name) => ({
      name,
      numPartitions: 1,
      replicationFactor: 1,
      assignments: [],
      configs: [],
    }));
    await node.send(CreateTopics, 7, { topics, timeoutMs: 5_000 });
  }

  async function commitWithoutMarkerInB(): Promise<void> {
    await start();
    const identity = await producer.init();
    for (const topic of ['a', 'b']) await producer.write(topic, identity);
    const attempts = blockMarkers(node.broker, 'b');
    await producer.commit(identity);
    await until('the marker is retried', () => attempts() >= 2);
  }
  afterEach(() => {
    jest.restoreAllMocks();
    return node.stop();
  });

  it('does not let a version 1 EndTxn from an abandoned connection end the next transaction', async () => {
    await start();
    const { producerId, producerEpoch } = await producer.init();
    const identity = { transactionalId, producerId, producerEpoch };
    const commit = { ...identity, committed: true };
    const [abandoned, current] = [node.connect(), node.connect()];
    await succeeded('the first transaction', () => abandoned.send(AddOffsetsToTxn, 3, { ...identity, groupId: 'g' }));
    await succeeded('the retried commit', () => current.send(EndTxn, 3, commit));
    await succeeded('the second transaction', () => current.send(AddOffsetsToTxn, 3, { ...identity, groupId: 'g' }));
    const late = await abandoned.send(EndTxn, 3, commit);
    const abort = await current.send(EndTxn, 3, { ...identity, committed: false });
    expect({ late: errorName(late.errorCode), abort: errorName(abort.errorCode) }).toEqual({
      late: 'CONCURRENT_TRANSACTIONS',
      abort: 'NONE',
    });
  });

  it('reports a marker that cannot be written, and completes once its topic is deleted', async () => {
    await commitWithoutMarkerInB();
    expect(problems()).toEqual([]);
    aheadMs = 10_000;
    const stalled = /commit of transaction "tx" is stalled.*b-0: KAFKA_STORAGE_ERROR/;
    expect(problems()).toEqual([expect.stringMatching(stalled)]);
    await until('it is logged', () => logger.lines.some(({ message }) => stalled.test(message)));
    await node.send(DeleteTopics, 5, { topicNames: ['b'], timeoutMs: 5_000 });
    await producer.reaches('CompleteCommit');
    expect(problems()).toEqual([]);
    expect(node.broker.stats().transactions).toMatchObject({ committed: 1, aborted: 0, open: 0, completing: 0 });
  });

  it('writes the outstanding markers after a restart', async () => {
    await commitWithoutMarkerInB();
    await node.restart();
    await producer.reaches('CompleteCommit');
    expect([await producer.stable('a'), await producer.stable('b')]).toEqual(['data COMMIT', 'data COMMIT']);
  });

  it('lets another connection commit after a restart with an older EndTxn, as Flink does', async () => {
    await start();
    const { producerId, producerEpoch } = await producer.init();
    await producer.write('a', { producerId, producerEpoch });
    await node.restart();
    const request = { transactionalId, producerId, producerEpoch, committed: true };
    for (let attempt = 0; attempt < 2; attempt++) expect((await node.send(EndTxn, 3, request)).errorCode).toBe(0);
    expect(await producer.stable('a')).toBe('data COMMIT');
  });

  it('aborts a transaction that times out', async () => {
    await start({ 'transaction.abort.timed.out.transaction.cleanup.interval.ms': '10' });
    await producer.write('a', await producer.init(2_000));
    aheadMs = 2_000;
    expect(await producer.stable('a')).toBe('data ABORT');
    expect(node.broker.stats().transactions?.timedOut).toBe(1);
  });

  it('reports a timeout whose abort is not committed', async () => {
    await start({ 'transaction.abort.timed.out.transaction.cleanup.interval.ms': '10' });
    await producer.write('a', await producer.init(2_000));
    const append = jest.spyOn(PartitionShardLog.prototype, 'append').mockReturnValue(new Promise(() => {}));
    aheadMs = 2_000;
    await until('the abort is decided', () => append.mock.calls.length > 0);
    expect(problems()).toEqual([]);
    wallAheadMs = 13_000;
    expect(problems()).toEqual([expect.stringMatching(/"tx" has timed out, and its abort is not yet stored/)]);
  });

  it('reports a log that does not load', async () => {
    await start();
    jest.spyOn(PartitionShardLog.prototype, 'whenCommitted').mockReturnValue(new Promise(() => {}));
    await node.restart();
    expect(problems()).toEqual([]);
    aheadMs = 10_000;
    expect(problems()).toEqual([expect.stringMatching(/transactions in __transaction_state-0 are unavailable/)]);
  });

  it('completes a transaction whose topic was deleted and created again, and leaves the new one empty', async () => {
    await start();
    const identity = await producer.init();
    for (const topic of ['a', 'b']) await producer.write(topic, identity);
    await node.send(DeleteTopics, 5, { topicNames: ['b'], timeoutMs: 5_000 });
    await createTopics('b');
    const next = await producer.commit(identity);
    await producer.reaches('CompleteCommit');
    expect([await producer.stable('a'), await producer.stable('b')]).toEqual(['data COMMIT', 'COMMIT']);
    await producer.write('b', next);
    await producer.commit(next);
    expect(await producer.stable('b')).toBe('COMMIT data COMMIT');
  });

  it('rejects new ids and reports it when their memory is used up', async () => {
    await start({ 'trunkline.transaction.state.max.bytes': '500' });
    await producer.init();
    const response = await node.send(InitProducerId, 5, { transactionalId: 'other', transactionTimeoutMs: 1_000 });
    expect(errorName(response.errorCode)).toBe('COORDINATOR_NOT_AVAILABLE');
    expect(problems()).toEqual([expect.stringContaining('trunkline.transaction.state.max.bytes')]);
  });
});

describe('on three nodes', () => {
  let cluster: TestCluster;
  afterEach(() => cluster.stop());

  const partitionOf = (topic: string) =>
    cluster.running[0]!.broker.components.metadata.image.topics.byName(topic)?.partitions[0];
  const leaderOf = (topic: string): number => partitionOf(topic)?.leader ?? -1;
  const producer = producerOn((topic) => {
    const { id, broker } = cluster.node(leaderOf(topic));
    return { broker, send: (api, version, body) => cluster.send(id, api, version, body) };
  });

  async function crashLeaderOf(topic: string): Promise<void> {
    const id = leaderOf(topic);
    await cluster.crash(id);
    await until('its partitions have new leaders', () =>
      [STATE_TOPIC, 'a', 'b'].every((name) => ![id, -1].includes(leaderOf(name))),
    );
  }

  /** Starts a transaction in two topics whose leaders differ from each other and from the coordinator. */
  async function begin(): Promise<Identity> {
    const config = {
      'offsets.topic.num.partitions': '1',
      'offsets.topic.replication.factor': '3',
      'min.insync.replicas': '2',
    };
    cluster = await startTestCluster({ nodes: 3, voters: 3, config });
    await succeeded('a coordinator', () => cluster.send(1, FindCoordinator, 3, { keyType: 1, key: transactionalId }));
    const [first, second, third] = partitionOf(STATE_TOPIC)!.replicas as readonly number[] as [number, number, number];
    const topics = Object.entries({ a: [second, third, first], b: [third, first, second] }).map(([name, brokerIds]) => {
      return {
        name,
        numPartitions: -1,
        replicationFactor: -1,
        assignments: [{ partitionIndex: 0, brokerIds }],
        configs: [],
      };
    });
    await cluster.send(1, CreateTopics, 7, { topics, timeoutMs: 5_000 });
    const identity = await producer.init();
    for (const topic of ['a', 'b']) await producer.write(topic, identity);
    return identity;
  }

  async function expectNextCommit(identity: Identity, first: string): Promise<void> {
    await producer.write('b', identity);
    await producer.commit(identity);
    await producer.reaches('CompleteCommit');
    expect(await producer.stable('a')).toBe(`data ${first}`);
    expect(await producer.stable('b')).toBe(`data ${first} data COMMIT`);
    expect(cluster.running.flatMap(({ broker }) => broker.components.transactions.problems())).toEqual([]);
    expect(cluster.running.flatMap(({ broker }) => broker.components.lateTransactions.find())).toEqual([]);
  }

  it.each([STATE_TOPIC, 'b'])('commits when the leader of %s dies between two markers', async (victim) => {
    const identity = await begin();
    const { broker } = cluster.node(leaderOf('b'));
    const attempts = blockMarkers(broker, 'b');
    await producer.commit(identity);
    await until('one marker is missing', async () => attempts() > 0 && (await producer.stable('a')) === 'data COMMIT');
    await crashLeaderOf(victim);
    Reflect.deleteProperty(broker.components.markers, 'write');
    await expectNextCommit(await producer.commit(identity), 'COMMIT');
  });

  it('commits when the coordinator dies while the transaction is open', async () => {
    const identity = await begin();
    await crashLeaderOf(STATE_TOPIC);
    await expectNextCommit(await producer.commit(identity), 'COMMIT');
  });

  it('aborts for a new instance after a leader has died', async () => {
    await begin();
    await crashLeaderOf('a');
    await expectNextCommit(await producer.init(), 'ABORT');
  });
});
