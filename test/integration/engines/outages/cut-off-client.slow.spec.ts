// Clients that cannot reach one broker of a healthy cluster, with default settings. Times are virtual.
import { afterEach, describe, expect, it } from '@jest/globals';
import { Bus, call, json, queue, topic } from '@trunkline/bus';
import { CALL_LIMITS } from '@trunkline/call-router';
import { KafkaClient } from '@trunkline/kafka-client';
import { KafkaEngine } from '@trunkline/engine-kafka';
import { bootstrapOf } from '../../../simulation/cluster/node.js';
import { ProbedCluster } from '../../../simulation/cluster/probed-cluster.js';
import { SimHost } from '../../../simulation/system/host.js';

const BOOTSTRAP = bootstrapOf([1, 2, 3]);
const Events = topic('events', json<number>(), { partitions: 3 });
const Jobs = queue('jobs', json<number>(), { partitions: 3 });
const Echo = call('echo', {
  request: json<number>(),
  reply: json<number>(),
  timeoutMs: 60_000,
  partitions: 3,
  redeliver: true,
});
const TICK_MS = 250;
/** Longer than a session and a lease. */
const FAULT_MS = 13_000;
/** A heartbeat, the time until it is overdue, and the probes. Calls of this time go into the dead connection. */
const NOTICED_MS = 3_000;

let cluster: ProbedCluster;
let host: SimHost;
let cutAtMs: number;
afterEach(() => {
  host.crash(true);
  cluster.close();
});

async function start(settings: Record<string, string> = {}): Promise<void> {
  cluster = await ProbedCluster.start({ 'trunkline.push.enable': 'true', ...settings });
  host = new SimHost(cluster.sim, cluster.network, 'app', BOOTSTRAP, false);
  cutAtMs = -Infinity;
}

function cut(nodeId: number): void {
  cutAtMs = cluster.sim.nowMs;
  cluster.network.drop('app', `node${nodeId}`);
  cluster.network.drop(`node${nodeId}`, 'app');
}

const relayCount = () => cluster.nodes.reduce((sum, { broker }) => sum + broker!.components.relays.count, 0);

async function coordinatorOf(type: 'group' | 'transaction', key: string): Promise<number> {
  const client = new KafkaClient({ bootstrap: BOOTSTRAP }, host.ports);
  const nodeId = await cluster.sim.settle('the coordinator', client.cluster.coordinator(type, key), 10_000);
  client.cluster.close();
  return nodeId;
}

/** A bus that sends events, jobs and calls to itself. */
async function startBus() {
  const { sim } = cluster;
  const { clock, random, logger } = host.ports;
  const engine = new KafkaEngine({ brokers: BOOTSTRAP.split(',') }, host.ports);
  const bus = new Bus({ service: 'app', engine, clock, random, logger });
  const sent: { kind: string; key: string; startMs: number; endMs: number }[] = [];
  const problems: string[] = [];
  const latest = new Map<string, number>();
  const finish = (id: number) => {
    const { kind, key, endMs } = sent[id]!;
    if (endMs < Infinity) return;
    sent[id]!.endMs = sim.nowMs;
    if ((kind === 'event' || kind === 'job') && id < (latest.get(kind + key) ?? -1))
      problems.push(`${kind} ${id} was reordered`);
    latest.set(kind + key, id);
  };
  bus.subscribe(Events, finish);
  bus.work(Jobs, async (id) => finish(id));
  bus.respond(Echo, (id) => id);
  await sim.settle('the bus', bus.start(), 30_000);
  const senders = {
    event: (id: number, key: string) => bus.publish(Events, id, { key }),
    job: (id: number, key: string) => bus.enqueue(Jobs, id, { key }),
    call: (id: number, key: string) => bus.request(Echo, id, { key }).then(finish),
  };
  let ticks = 0;
  /** Sends for `durationMs`, and returns the longest wait of each kind within that time. */
  async function run(durationMs: number) {
    const fromMs = sim.nowMs;
    while (sim.nowMs < fromMs + durationMs) {
      const key = `key-${ticks++ % 7}`;
      for (const [kind, send] of Object.entries(senders)) {
        const isUnconfirmed = kind === 'call' && sim.nowMs < cutAtMs + NOTICED_MS;
        const id =
          sent.push({ kind: isUnconfirmed ? 'unconfirmedCall' : kind, key, startMs: sim.nowMs, endMs: Infinity }) - 1;
        send(id, key).catch((reason: unknown) => problems.push(`${kind}: ${String(reason)}`));
      }
      await sim.run(TICK_MS);
    }
    const waits = sent.map(({ kind, startMs, endMs }) => ({ kind, ms: Math.min(endMs, sim.nowMs) - Math.max(startMs, fromMs) })); // prettier-ignore
    const longest = (kind: string) => Math.max(...waits.filter((one) => one.kind === kind).map(({ ms }) => ms));
    return Object.fromEntries(['event', 'job', 'call', 'unconfirmedCall'].map((kind) => [kind, longest(kind)]));
  }
  await run(2_000);
  return { bus, run, problems };
}

/** A router that has just been reached waits `claimMs` for a responder to claim an unconfirmed call. */
const exceeding = (waits: Record<string, number>, limitMs: number, claimMs = 0) =>
  Object.entries(waits).filter(([kind, ms]) => ms > limitMs + (kind === 'unconfirmedCall' ? claimMs : 0));

describe('a client that is cut from one broker', () => {
  it('is served through the others, and only while the fault lasts', async () => {
    await start();
    const { bus, run, problems } = await startBus();
    for (const nodeId of [1, 2, 3]) {
      expect(relayCount()).toBe(0);
      cut(nodeId);
      const during = await run(FAULT_MS);
      const { status } = bus.health();
      cluster.heal();
      const after = await run(3_000);
      expect({ nodeId, status, during: exceeding(during, 5_000, CALL_LIMITS.findMs), after: exceeding(after, 2_000), problems }).toEqual({ nodeId, status: 'up', during: [], after: [], problems: [] }); // prettier-ignore
    }
    expect(relayCount()).toBe(0);
  }, 120_000);

  it('commits transactions at that broker', async () => {
    await start();
    const { sim } = cluster;
    const producer = new KafkaClient({ bootstrap: BOOTSTRAP }, host.ports).producer({ transactionalId: 'payments' });
    const commit = () =>
      producer.transaction(() =>
        producer.sendAll([0, 1, 2].map((partition) => ({ topic: 't', partition, value: 'a' }))),
      );
    await sim.settle('the first transaction', producer.initTransactions().then(commit), 20_000);
    cut(await coordinatorOf('transaction', 'payments'));
    await sim.settle('a relayed transaction', commit(), 5_000);
    expect(relayCount()).toBeGreaterThan(0);
    cluster.heal();
    await sim.run(1_000);
    await sim.settle('a direct transaction', commit(), 2_000);
    expect(relayCount()).toBe(0);
  }, 120_000);

  it('without relays, reports that it is down, and resumes soon after the fault', async () => {
    await start({ 'trunkline.relay.max.connections': '0' });
    const { bus, run, problems } = await startBus();
    for (const nodeId of [1, 2, 3]) {
      cut(nodeId);
      await run(FAULT_MS);
      const { status } = bus.health();
      cluster.heal();
      const after = exceeding(await run(CALL_LIMITS.findMs + 3_000), 2_000, CALL_LIMITS.findMs);
      expect({ nodeId, status, after }).toEqual({ nodeId, status: 'down', after: [] });
    }
    expect(problems).toEqual([]);
  }, 120_000);
});
