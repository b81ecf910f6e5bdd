import { afterEach, describe, expect, it } from '@jest/globals';
import { compression, crc32c } from '@trunkline/platform';
import { utf8 } from '@trunkline/kernel';
import { CreateTopics, Produce, errorName } from '@trunkline/kafka-protocol';
import { buildBatch } from '@trunkline/kafka-records';
import { type TestCluster, startTestCluster, until } from '@trunkline/test-support';
import type { BrokerStats } from './broker-stats.js';

let cluster: TestCluster | undefined;
afterEach(async () => {
  await cluster?.stop();
  cluster = undefined;
});

const stats = (node = 1): BrokerStats => cluster!.node(node).broker.stats();

async function create(name: string, assigned: readonly (readonly number[])[]): Promise<void> {
  const assignments = assigned.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds }));
  const configs = [{ name: 'min.insync.replicas', value: '2' }];
  const topic = { name, numPartitions: -1, replicationFactor: -1, assignments, configs };
  const { topics } = await cluster!.send(1, CreateTopics, 7, { topics: [topic], timeoutMs: 10_000 });
  expect(errorName(topics[0]!.errorCode)).toBe('NONE');
}

async function produce(name: string): Promise<string> {
  const records = buildBatch([{ value: utf8('x'), timestampMs: 1_000 }], { crc32c, codecs: compression });
  const topicData = [{ name, partitionData: [{ index: 0, records }] }];
  const request = { transactionalId: null, acks: -1, timeoutMs: 5_000, topicData };
  const { responses } = await cluster!.send(1, Produce, 9, request);
  return errorName(responses[0]!.partitionResponses[0]!.errorCode);
}

const NO_PROBLEMS = {
  underReplicated: 0,
  underMinIsr: 0,
  atMinIsr: 0,
  reassigning: 0,
  offline: 0,
  withoutPreferredLeader: 0,
};

describe('the stats of a cluster', () => {
  it('reflect lost brokers and their replicas, and their return', async () => {
    cluster = await startTestCluster({ nodes: 3, config: { 'auto.leader.rebalance.enable': 'false' } });
    await create('t', [
      [1, 2, 3],
      [1, 3, 2],
      [2, 1, 3],
    ]);
    await create('alone', [[3]]);
    expect(stats()).toMatchObject({ activeBrokers: 3, fencedBrokers: 0, isActiveController: true });
    expect(stats().partitions).toEqual({ ...NO_PROBLEMS, held: 3, led: 2 });
    expect([stats(2).partitions.led, stats(2).isActiveController]).toEqual([1, false]);

    await cluster.crash(3);
    await until('broker 3 is fenced', () => stats().fencedBrokers === 1 && stats().partitions.underReplicated === 2);
    expect(stats().partitions).toMatchObject({ atMinIsr: 2, underMinIsr: 0, offline: 1, withoutPreferredLeader: 1 });
    const { events } = cluster.node(1).broker.components;
    expect([events.isrShrinks, events.isrExpands]).toEqual([2, 0]);

    await cluster.crash(2);
    await until('broker 2 is fenced', () => stats().partitions.underMinIsr === 3);
    expect(stats()).toMatchObject({ activeBrokers: 1, fencedBrokers: 2 });
    expect(stats().partitions).toMatchObject({ led: 3, atMinIsr: 0, underReplicated: 3, withoutPreferredLeader: 2 });
    expect(await produce('t')).toBe('NOT_ENOUGH_REPLICAS');

    await Promise.all([cluster.restart(2), cluster.restart(3)]);
    await until('all are back', () => stats().partitions.underReplicated === 0);
    expect(stats()).toMatchObject({ activeBrokers: 3, fencedBrokers: 0 });
    expect(stats().partitions).toMatchObject({ underMinIsr: 0, atMinIsr: 0, offline: 0, withoutPreferredLeader: 1 });
    expect(events.isrExpands).toBeGreaterThanOrEqual(3);
    // A killed broker may have lost records, and `alone` had no other replica.
    expect(events.uncleanElections).toBe(1);
  });

  it('report replicated bytes and voter lag', async () => {
    cluster = await startTestCluster({ nodes: 3, voters: 3 });
    await create('t', [[1, 2, 3]]);
    expect(await produce('t')).toBe('NONE');
    const flows = (node: number) => cluster!.node(node).broker.components.flows;
    expect(flows(1).leader.bytes).toBe(flows(2).follower.bytes + flows(3).follower.bytes);
    expect(flows(2).follower.bytes).toBeGreaterThan(0);
    expect(cluster.node(1).broker.metrics.bytesOut).toBe(0);
    expect([stats(2).followerLagMax, stats(2).offlineReplicas]).toEqual([0, 0]);

    const { leaderId } = stats().quorum;
    const follower = leaderId === 3 ? 2 : 3;
    const response = (): BrokerStats['quorum'] => stats(leaderId).quorum;
    expect(new Set(response().lagOfVoters.keys())).toEqual(new Set([1, 2, 3]));
    expect(stats(follower).quorum.lagOfVoters.size).toBe(0);
    await cluster.crash(follower);
    await create('later', [[leaderId]]);
    await until('the voter lags', () => (response().lagOfVoters.get(follower) ?? 0) > 0);
    await cluster.restart(follower);
    await until('the voter has caught up', () => response().lagOfVoters.get(follower) === 0);
  });
});
