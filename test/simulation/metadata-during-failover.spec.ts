// What a client learns when it requests metadata right after a leader's connections close. Times are virtual.
import { afterEach, describe, expect, it } from '@jest/globals';
import { CreateTopics, Metadata } from '@trunkline/kafka-protocol';
import { SimNetwork } from '@trunkline/test-support';
import { ClusterNode } from './cluster/node.js';
import { Lifetime, Simulator } from './simulator.js';

const IDS = [1, 2, 3];
/** Long enough for the close of a connection to arrive. */
const NETWORK_MS = 2;
const LIMIT_MS = 30_000;

/** Three nodes, where node N leads the topic `led-by-N`. */
class Cluster {
  readonly sim = new Simulator(1);
  readonly network: SimNetwork;
  readonly nodes: readonly ClusterNode[];

  constructor() {
    const { sim } = this;
    const lifetime = new Lifetime();
    const after = (delayUs: number, label: string, run: () => void) => {
      const event = sim.schedule(delayUs, label, lifetime, run);
      return { cancel: () => void (event.cancelled = true) };
    };
    const latencyUs = { usual: 300, slow: 300, slowPercent: 0 };
    this.network = new SimNetwork({ random: sim.random, after, latencyUs });
    const env = { sim, network: this.network, ids: IDS, voters: 3, brokers: IDS, config: {} };
    this.nodes = IDS.map((id) => new ClusterNode(env, id));
  }

  async start(): Promise<void> {
    for (const node of this.nodes) node.start();
    while (this.nodes.some(({ broker }) => broker === undefined) && this.sim.nowMs < LIMIT_MS) await this.sim.run(50);
    const topics = IDS.map((id) => ({
      name: `led-by-${id}`,
      numPartitions: -1,
      replicationFactor: -1,
      assignments: [{ partitionIndex: 0, brokerIds: [id, ...IDS.filter((other) => other !== id)] }],
      configs: [],
    }));
    const created = this.nodes[0]!.connect()!.send(CreateTopics, 7, { topics, timeoutMs: 5_000 });
    await this.sim.settle('the topics', created, LIMIT_MS);
    await this.sim.run(500);
  }

  /** The active controller, then the other nodes. */
  byRole(): [ClusterNode, ClusterNode, ClusterNode] {
    const { leaderId } = this.nodes[0]!.broker!.components.metadata.role;
    const others = this.nodes.filter(({ id }) => id !== leaderId);
    return [this.nodes[leaderId! - 1]!, others[0]!, others[1]!];
  }

  /** The leader that `node` reports for the topic of `owner`, and the time until its response. */
  async lookUp(node: ClusterNode, owner: ClusterNode, scope: 'one topic' | 'all topics' = 'one topic') {
    const name = `led-by-${owner.id}`;
    const startedMs = this.sim.nowMs;
    const request = { topics: scope === 'one topic' ? [{ name }] : null, allowAutoTopicCreation: false };
    const lookup = node
      .connect()!
      .send(Metadata, 12, request)
      .then(({ topics }) => ({
        leader: topics.find((topic) => topic.name === name)!.partitions[0]!.leaderId,
        tookMs: this.sim.nowMs - startedMs,
      }));
    return this.sim.settle('the metadata response', lookup, LIMIT_MS);
  }
}

let cluster: Cluster;
async function startCluster() {
  cluster = new Cluster();
  await cluster.start();
  return cluster.byRole();
}
afterEach(() => {
  for (const node of cluster.nodes) node.kill();
});

async function kill(...victims: ClusterNode[]): Promise<void> {
  for (const victim of victims) victim.kill();
  await cluster.sim.run(NETWORK_MS);
}

describe('a Metadata request right after a leader has lost its connections', () => {
  it.each(['one topic', 'all topics'] as const)(
    'for %s names the successor of a killed controller',
    async (scope) => {
      const [controller, first, second] = await startCluster();
      await kill(controller);
      const { leader, tookMs } = await cluster.lookUp(first, controller, scope);
      expect([first.id, second.id]).toContain(leader);
      expect(tookMs).toBeLessThan(700);
    },
    60_000,
  );

  it('names the successor of another killed node as soon as it is elected', async () => {
    const [controller, victim, survivor] = await startCluster();
    controller.isSlow = true; // The election must not be over before the request arrives.
    await kill(victim);
    const { leader, tookMs } = await cluster.lookUp(survivor, victim);
    expect([controller.id, survivor.id]).toContain(leader);
    expect(tookMs).toBeLessThan(700);
  }, 60_000);

  it('waits only for a round trip if the leader is alive', async () => {
    const [, leader, other] = await startCluster();
    cluster.network.cut(leader.name, 100);
    await cluster.sim.run(NETWORK_MS);
    const result = await cluster.lookUp(other, leader);
    expect(result.leader).toBe(leader.id);
    expect(result.tookMs).toBeLessThan(200);
  }, 60_000);

  it('waits once, for a limited time and only for affected topics, if no successor can be elected', async () => {
    const [controller, other, survivor] = await startCluster();
    await kill(controller, other);
    expect(await cluster.lookUp(survivor, survivor)).toEqual({ leader: survivor.id, tookMs: 0 });
    const first = await cluster.lookUp(survivor, other);
    expect(first.leader).toBe(other.id);
    expect(first.tookMs).toBeGreaterThan(700);
    expect(first.tookMs).toBeLessThan(800);
    for (let attempt = 0; attempt < 5; attempt++) {
      await cluster.sim.run(300);
      expect(await cluster.lookUp(survivor, other)).toEqual({ leader: other.id, tookMs: 0 });
    }
  }, 60_000);
});
