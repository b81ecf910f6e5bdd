import type { ChildProcess } from 'node:child_process';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { Admin, KafkaClient } from '@trunkline/kafka-client';
import { until } from '@trunkline/test-support';
import { findAnomalies } from '../cluster/checker.js';
import { History } from '../cluster/history.js';
import { Recorder, newClient, readAll } from '../cluster/recorder.js';
import { Nodes } from './nodes.js';

const LIMIT_MS = 60_000;
const OFFSETS = '__consumer_offsets';
const ORDERS = { topic: 'orders', partitions: 12 };
/** With these, the cluster has more partitions than one batch moves. */
const SMALL_TOPICS = Array.from({ length: 24 }, (_, index) => ({ name: `small-${index}`, partitions: 4 }));
/** The defaults of earlier releases, which leave state on one disk. */
const SETTINGS = {
  'min.insync.replicas': '1',
  'offsets.topic.replication.factor': '1',
  'offsets.topic.num.partitions': '4',
};
const RACKS = ['a', 'b', 'c', 'a', 'b'];
const ascending = (left: number, right: number) => left - right;
const rackOf = (id: number) => RACKS[id - 1]!;

let nodes: Nodes;
let client: KafkaClient;
let admin: Admin;
let load: Recorder;
/** The voters that are left after one is decommissioned. */
let survivors = [1, 2, 3, 4];

const start = (id: number, more = {}) => nodes.start(id, { ...SETTINGS, 'broker.rack': rackOf(id), ...more });
const run = (line: string, onStart?: (child: ChildProcess) => void) =>
  nodes.cli.run(['cluster', ...line.split(' '), '--yes'], { ...(onStart && { onStart }) });
type Json = ReturnType<typeof JSON.parse>;
const json = async (line: string): Promise<Json> => (await nodes.cli.values('cluster', ...line.split(' '), '--yes'))[0];
const moving = async () => (await admin.cluster.listReassignments()).size;
const eventually = (what: string, check: () => Promise<void>) => until(what, () => check().then(() => true), LIMIT_MS);

async function partitions(topic?: string) {
  const names =
    topic === undefined ? (await admin.topics.list({ includeInternal: true })).map(({ name }) => name) : [topic];
  return (await admin.topics.describe(names)).values().flatMap((described) => described.partitions);
}

async function configOf(type: 'topic' | 'broker', name: string, config: string) {
  return (await admin.configs.describe([{ type, name }])).value({ type, name }).get(config);
}

async function throttles() {
  const replicas = await configOf('topic', ORDERS.topic, 'follower.replication.throttled.replicas');
  const rate = await configOf('broker', String(survivors[0]), 'follower.replication.throttled.rate');
  return { hasReplicas: (replicas?.value ?? '') !== '', hasRate: rate?.source === 'dynamic_broker' };
}

const expectNoThrottle = () =>
  eventually('no throttle', async () => expect(await throttles()).toEqual({ hasReplicas: false, hasRate: false }));

async function expectWrites(): Promise<void> {
  const before = load.acknowledged;
  // Sends to a blocked partition would use up the recorder's 500 pending sends, and every partition gets its share.
  await until('records are acknowledged', () => load.acknowledged > before + 60, LIMIT_MS);
  const { length } = load.history.sends;
  const sent = load.history.sends.slice(length - ORDERS.partitions);
  await until('every partition acknowledges', () => sent.every(({ offset }) => offset >= 0), 20_000);
}

/** Starts a command that cannot finish under its throttle, and sends it a signal while it copies. */
async function interrupt(line: string, signal: NodeJS.Signals) {
  let child: ChildProcess | undefined;
  let stderr = '';
  const result = run(`${line} --throttle 1`, (started) => {
    child = started;
    started.stderr!.on('data', (chunk) => (stderr += chunk));
  });
  await until('a move runs', async () => (await moving()) > 0 && (await throttles()).hasReplicas, LIMIT_MS);
  await expectWrites();
  await until('the command reports its progress', () => stderr.includes('moving replicas'), LIMIT_MS);
  child!.kill(signal);
  return result;
}

beforeAll(async () => {
  nodes = await Nodes.create(5);
  for (const id of [1, 2, 3]) nodes.format(id, 'operations');
  await Promise.all([1, 2, 3].map((id) => start(id)));
  client = newClient(nodes.bootstrap, 'operator');
  admin = client.admin();
  const orders = { name: ORDERS.topic, partitions: ORDERS.partitions, configs: { 'min.insync.replicas': '2' } };
  (await admin.topics.create([orders, ...SMALL_TOPICS].map((topic) => ({ ...topic, replicationFactor: 1 })))).check();
  const history = new History();
  load = new Recorder({ bootstrap: nodes.bootstrap, ...ORDERS }, history);
  const producer = client.producer();
  // Enough for a throttled copy not to finish. The checker reads the padded values as numbers.
  for (let index = 0; index < 4 * ORDERS.partitions; index++) {
    const send = history.send(99, index % ORDERS.partitions);
    const value = String(send.value).padEnd(400_000);
    const { offset } = await producer.send({ topic: ORDERS.topic, partition: send.partition, value });
    Object.assign(send, { outcome: 'acknowledged', offset });
  }
  load.write();
  load.readInGroup('member', 'billing');
  await until('the offsets topic exists', () => partitions(OFFSETS), LIMIT_MS);
});

afterAll(async () => {
  await load.stop();
  await client.close();
  await nodes.close();
});

// The tests are the steps of one cluster's life, under the same load.
describe('a cluster under load', () => {
  it('is not safe to stop while a node has the only replicas, and rejects impossible requests', async () => {
    expect(await run('safe-to-stop 1')).toMatchObject({ code: 1, stderr: expect.stringContaining('depend on node 1') });
    expect(await run('safe-to-stop 9')).toMatchObject({ code: 2, stderr: expect.stringContaining('has no node 9') });
    expect(await run('balance --replication-factor 4')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('needs as many brokers'),
    });
  });

  it('gets its internal topics replicated by balance, which a dry run only shows', async () => {
    const { steps } = await json('balance --dry-run');
    expect(steps).toContain(`set min.insync.replicas=2 for ${OFFSETS}`);
    expect((await partitions(OFFSETS)).map(({ replicas }) => replicas.length)).toEqual([1, 1, 1, 1]);
    expect(await run('balance')).toMatchObject({ code: 0, stderr: expect.stringContaining('records of 25 topics') });
    await eventually('three replicas', async () => {
      expect((await partitions(OFFSETS)).map(({ isr }) => isr.length)).toEqual([3, 3, 3, 3]);
      expect((await configOf('topic', OFFSETS, 'min.insync.replicas'))?.value).toBe('2');
    });
  });

  it('keeps accepting writes while replicas are added, and an interrupt leaves the batch running', async () => {
    expect(await interrupt('balance --replication-factor 3', 'SIGINT')).toMatchObject({
      code: 130,
      stderr: expect.stringMatching(/moving replicas: \d+ partitions and [\d.]+ MB left/),
    });
    expect(await moving()).toBeGreaterThan(0);
    for (const command of ['cancel', 'finish']) await nodes.cli.values('reassign', command, '--yes');
    await expectNoThrottle();
  });

  it('continues a balance that was killed', async () => {
    await interrupt('balance --replication-factor 3', 'SIGKILL');
    expect(await moving()).toBeGreaterThan(0);
    const { nodes: counts } = await json('balance --replication-factor 3');
    expect(counts.map(({ replicas }: Json) => replicas)).toEqual([112, 112, 112]);
    await expectNoThrottle();
    expect((await configOf('topic', 'small-0', 'min.insync.replicas'))?.value).toBe('2');
    expect(await json('safe-to-stop 1 --wait 30s')).toMatchObject({ isSafe: true });
    expect(await run('decommission 3')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('add a broker first'),
    });
  });

  it('is not safe to stop from the moment that another node freezes', async () => {
    const { leaderId } = await admin.cluster.describeQuorum();
    const [frozen, other] = [1, 2, 3].filter((id) => id !== leaderId) as [number, number];
    const check = (more: string[]) =>
      nodes.cli.run(['cluster', 'safe-to-stop', `${other}`, '--brokers', nodes.address(other), ...more]);
    nodes.process(frozen).child.kill('SIGSTOP');
    const result = await check([]).finally(() => nodes.process(frozen).child.kill('SIGCONT'));
    expect(result).toMatchObject({ code: 1, stdout: expect.stringContaining('the metadata quorum') });
    expect(await check(['--wait', '1m'])).toMatchObject({ code: 0 });
  });

  it('fills new nodes by rack', async () => {
    nodes.format(4, 'operations', '--join');
    await Promise.all([start(4, { 'process.roles': 'broker,controller' }), start(5)]);
    await nodes.cli.values('quorum', 'add', '4', '--listener', `PLAINTEXT://${nodes.address(4)}`);
    const { nodes: counts } = await json('balance');
    expect(counts.map(({ replicas }: Json) => replicas)).toEqual([56, 56, 112, 56, 56]);
    await eventually('even leaders, and a replica in each rack', async () => {
      const all = await partitions();
      const leaders = [1, 2, 3, 4, 5].map((id) => all.filter(({ leader }) => leader === id).length);
      expect(leaders.toSorted(ascending)).toEqual([22, 22, 22, 23, 23]);
      expect(all.filter(({ replicas }) => new Set(replicas.map(rackOf)).size !== 3)).toEqual([]);
    });
    expect((await json('balance --dry-run')).partitions).toEqual([]);
    expect(await json('safe-to-stop 3 --wait 30s')).toMatchObject({ isSafe: true });
  });

  it('decommissions the quorum leader, which gets no new partitions meanwhile, even if the command is killed', async () => {
    const leader = (await admin.cluster.describeQuorum()).leaderId!;
    const command = `decommission ${leader}`;
    survivors = survivors.filter((id) => id !== leader);
    expect((await json(`${command} --dry-run`)).steps).toContain(`remove the vote of node ${leader}`);
    await interrupt(command, 'SIGKILL');
    (await admin.topics.create([{ name: 'late', partitions: 10, replicationFactor: 3 }])).check();
    const late = await until('the topic is known', () => partitions('late'));
    expect(late.filter(({ replicas }) => replicas.includes(leader))).toEqual([]);

    expect(await run(command)).toMatchObject({ code: 0 });
    await nodes.process(leader).ended;
    expect((await admin.cluster.describeQuorum()).voters.map(({ nodeId }) => nodeId).toSorted(ascending)).toEqual(
      survivors,
    );
    expect(await run(command)).toMatchObject({ code: 0, stdout: `node ${leader} is not part of the cluster\n` });
    await expectNoThrottle();
    await expectWrites();
  });

  it('decommissions a dead broker, but not while it has the only replica of a partition', async () => {
    (await admin.topics.create([{ name: 'only', assignments: [[5]] }])).check();
    await nodes.kill(5);
    await until('it is fenced', async () => (await partitions('only'))[0]!.leader === undefined, LIMIT_MS);
    expect(await run('balance')).toMatchObject({ code: 1, stderr: expect.stringContaining('node 5 is down') });
    expect(await run('decommission 5')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('only/0 has no leader'),
    });
    (await admin.topics.delete(['only'])).check();
    expect(await run('decommission 5')).toMatchObject({ code: 0 });
    await eventually('three nodes have everything', async () => {
      expect(new Set((await partitions()).map(({ isr }) => isr.toSorted(ascending).join()))).toEqual(
        new Set([survivors.join()]),
      );
      expect((await admin.cluster.describe({ includeFencedBrokers: true })).brokers).toHaveLength(3);
    });
  });

  it('has lost, repeated and reordered no record', async () => {
    await expectWrites();
    await load.stop();
    await readAll({ bootstrap: nodes.bootstrap, ...ORDERS }, load.history, 'final');
    expect({ anomalies: findAnomalies(load.history, new Set(['final'])), errors: load.errors }).toEqual({
      anomalies: [],
      errors: [],
    });
  });

  it('keeps its quorum: no voter may stop or leave while another is dead, and nothing is safe without a leader', async () => {
    const [last, second, first] = survivors as [number, number, number];
    await nodes.kill(first);
    expect(await run(`decommission ${last}`)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining(`first start node ${first}`),
    });
    await nodes.kill(second);
    expect(await run(`safe-to-stop ${last} --timeout 3s`)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('cannot confirm the current state'),
    });
  });
});
