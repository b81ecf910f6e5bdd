import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { Metadata } from '@trunkline/kafka-protocol';
import { ScriptedHarness, drainEventLoop } from '../../test/scripted-harness.js';
import type { KafkaCluster } from '../cluster/kafka-cluster.js';
import { GroupTopics } from './group-topics.js';
import { groupSettings } from './group-options.js';

let harness: ScriptedHarness;
let cluster: KafkaCluster;
let racks: (string | null)[];
let changes: string[];
let topics: GroupTopics;

async function open(rack?: string): Promise<GroupTopics> {
  topics = new GroupTopics(cluster, groupSettings({ groupId: 'g', topics: ['a'], rack }), (reason) =>
    changes.push(reason),
  );
  await topics.open();
  return topics;
}

async function refresh(): Promise<void> {
  await harness.within(2_000, cluster.refresh(['a']));
  await drainEventLoop();
}

beforeEach(() => {
  harness = new ScriptedHarness();
  cluster = harness.start(2);
  harness.brokers.topics = [
    {
      name: 'a',
      leaders: [
        { leader: 1, epoch: 1 },
        { leader: 2, epoch: 1 },
      ],
    },
  ];
  racks = ['east', 'west'];
  changes = [];
  for (const broker of harness.brokers.brokers) {
    broker.on(Metadata, (request) => {
      const response = harness.brokers.metadata(request);
      const brokers = (response.brokers ?? []).map((one) => ({ ...one, rack: racks[one.nodeId - 1] ?? null }));
      return { ...response, brokers };
    });
  }
});

afterEach(async () => {
  topics.close();
  await harness.end();
});

describe("the group leader's topics", () => {
  it('report the racks of their replicas', async () => {
    const led = await (await open('east')).lead(['a', 'missing']);
    expect([led.partitionsOf('a'), led.partitionsOf('missing')]).toEqual([2, 0]);
    expect([0, 1, 2].map((partition) => [...led.racksOf('a', partition)])).toEqual([['east'], ['west'], []]);
  });

  it('trigger a rebalance when replicas move to other racks', async () => {
    await (await open('east')).lead(['a']);
    racks = ['east', 'north'];
    await refresh();
    expect(changes).toEqual(['topic a has replicas in other racks']);
    await refresh();
    expect(changes).toHaveLength(1);
  });

  it('ignore rack changes if the leader has no rack', async () => {
    await (await open()).lead(['a']);
    racks = ['north', 'north'];
    await refresh();
    expect(changes).toEqual([]);
  });

  it('do not trigger a rebalance when a broker is down', async () => {
    await (await open('east')).lead(['a']);
    harness.brokers.named = [1];
    await refresh();
    expect(changes).toEqual([]);
  });

  it('trigger a rebalance when partitions are added', async () => {
    await (await open()).lead(['a']);
    harness.brokers.topics = [{ name: 'a', leaders: [1, 2, 1].map((leader) => ({ leader, epoch: 1 })) }];
    await refresh();
    expect(changes).toEqual(['topic a has 3 partitions, not 2']);
  });
});
