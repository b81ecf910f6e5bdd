// A transaction stays atomic when every node loses power, also in the flush modes that acknowledge before a sync.
import { afterEach, describe, expect, it } from '@jest/globals';
import { offset } from '@trunkline/kernel';
import { crc32c } from '@trunkline/platform';
import {
  AddPartitionsToTxn,
  type AnyApi,
  CreateTopics,
  type Decoded,
  type Encodable,
  EndTxn,
  FindCoordinator,
  InitProducerId,
  Produce,
} from '@trunkline/kafka-protocol';
import { batchesIn, buildBatch, endTransactionMarkerOf } from '@trunkline/kafka-records';
import { createNetwork } from './cluster/network.js';
import { ClusterNode } from './cluster/node.js';
import { Simulator } from './simulator.js';

const transactionalId = 'payer';
const TOPIC = 'payments';
/** A record of many sectors, which a power failure is all but certain to tear unless it was synced. */
const VALUE = new Uint8Array(8_192).fill(1);

let sim: Simulator;
let nodes: ClusterNode[];
let producer: { producerId: bigint; producerEpoch: number };
let sequence: number;

afterEach(() => nodes.forEach((node) => node.kill()));

/** Sends a request to each node in turn until one accepts it. */
async function accepted<A extends AnyApi, Result extends { errorCode: number }>(
  [api, version]: [A, number],
  body: Encodable<A['request']>,
  resultOf: (response: Decoded<A['response']>) => Result,
): Promise<Result> {
  let result: Result | undefined;
  for (let attempt = 0; attempt < 300; attempt++) {
    const client = nodes[attempt % nodes.length]!.connect();
    if (client !== undefined) result = resultOf(await sim.settle(api.name, client.send(api, version, body), 10_000));
    client?.close();
    if (result?.errorCode === 0) return result;
    await sim.run(20);
  }
  throw new Error(`${api.name} still fails with error code ${result?.errorCode}`);
}

async function start(count: number, flush: string): Promise<void> {
  sim = new Simulator(1);
  const network = createNetwork(sim, { usual: 300, slow: 300, slowPercent: 0 });
  const ids = [1, 2, 3].slice(0, count);
  const config = {
    flush,
    'flush.interval.ms': '60000',
    'default.replication.factor': `${count}`,
    'offsets.topic.replication.factor': `${count}`,
    'transaction.state.log.num.partitions': '1',
    'min.insync.replicas': `${Math.min(count, 2)}`,
  };
  nodes = ids.map((id) => new ClusterNode({ sim, network, ids, voters: count, brokers: ids, config }, id));
  for (const node of nodes) node.start();
  const topics = [{ name: TOPIC, numPartitions: 1, replicationFactor: count, assignments: [], configs: [] }];
  await accepted([CreateTopics, 7], { topics, timeoutMs: 5_000 }, (response) => response.topics[0]!);
  await accepted([FindCoordinator, 3], { keyType: 1, key: transactionalId }, (response) => response);
  const init = { transactionalId, transactionTimeoutMs: 60_000 };
  const { producerId, producerEpoch } = await accepted([InitProducerId, 5], init, (response) => response);
  producer = { producerId, producerEpoch };
  sequence = 0;
}

async function write(version: 1 | 2): Promise<void> {
  if (version === 1) {
    const request = {
      v3AndBelowTransactionalId: transactionalId,
      v3AndBelowProducerId: producer.producerId,
      v3AndBelowProducerEpoch: producer.producerEpoch,
      v3AndBelowTopics: [{ name: TOPIC, partitions: [0] }],
    };
    await accepted([AddPartitionsToTxn, 3], request, ({ resultsByTopicV3AndBelow: [topic] }) => ({
      errorCode: topic!.resultsByPartition[0]!.partitionErrorCode,
    }));
  }
  const options = { crc32c, ...producer, baseSequence: sequence++, isTransactional: true };
  const records = buildBatch([{ value: VALUE, timestampMs: 1_000 }], options);
  const topicData = [{ name: TOPIC, partitionData: [{ index: 0, records }] }];
  const request = { transactionalId, acks: -1, timeoutMs: 5_000, topicData };
  await accepted([Produce, version === 1 ? 11 : 12], request, ({ responses }) => responses[0]!.partitionResponses[0]!);
}

async function end(version: 1 | 2, committed: boolean): Promise<void> {
  const request = { transactionalId, ...producer, committed };
  const { producerEpoch } = await accepted([EndTxn, version === 1 ? 4 : 5], request, (response) => response);
  if (version === 1) return;
  producer = { ...producer, producerEpoch };
  sequence = 0;
}

function cutPower(): void {
  for (const node of nodes) node.crash();
  for (const node of nodes) node.start();
}

/** The leader's batches, once the last one is a committed marker. A marker that was sent again is shown once. */
async function stableBatches(): Promise<string> {
  for (let waits = 0; waits < 300; waits++) {
    await sim.run(50);
    const leader = nodes
      .map(({ broker }) => broker?.components.replicas.partition(TOPIC, 0))
      .find((replica) => replica?.isLeader);
    if (leader === undefined || leader.log.endOffset === 0 || leader.lastStableOffset < leader.log.endOffset) continue;
    const kinds: string[] = [];
    for (let at = offset(0); at < leader.log.endOffset;) {
      const read = await sim.settle('a read', Promise.resolve(leader.read(at, leader.log.endOffset, 1e6, true)), 1_000);
      const batches = read.chunks.flatMap((chunk) => [...batchesIn(chunk)]);
      kinds.push(...batches.map((batch) => (batch.isControl ? endTransactionMarkerOf(batch)!.type : 'data')));
      at = read.nextOffset;
    }
    return kinds.filter((kind, at) => kind === 'data' || kind !== kinds[at - 1]).join(' ');
  }
  throw new Error('the transaction does not end');
}

describe('a transaction that is open during a power failure', () => {
  it.each([
    { count: 1, flush: 'os', version: 1 },
    { count: 1, flush: 'interval', version: 2 },
    { count: 3, flush: 'os', version: 2 },
  ] as const)(
    'commits with every record ($count nodes, flush=$flush, version $version)',
    async ({ count, flush, version }) => {
      await start(count, flush);
      await write(version);
      await write(version);
      cutPower();
      await end(version, true);
      expect(await stableBatches()).toBe('data data COMMIT');
    },
    60_000,
  );
});

describe('an aborted transaction with flush=os', () => {
  it.each([1, 2] as const)(
    'stays aborted wherever the power fails while it completes (version %d)',
    async (version) => {
      await start(1, 'os');
      const node = nodes[0]!;
      node.hasDiskFault = true;
      const expected: string[] = [];
      // The completion is a write and a sync of the marker, then of the coordinator's record.
      for (let operations = 0; operations <= 4; operations++) {
        await write(version);
        await end(version, false);
        node.disk.powerFailsAt = node.disk.acts + operations;
        await sim.run(100);
        cutPower();
        await write(version);
        await end(version, true);
        expected.push('data ABORT data COMMIT');
        expect(await stableBatches()).toBe(expected.join(' '));
      }
    },
    60_000,
  );
});
