import { spawnSync } from 'node:child_process';
import { cpSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { KafkaClient } from '@trunkline/kafka-client';
import { WriteTxnMarkers, errorName } from '@trunkline/kafka-protocol';
import { freePorts, until } from '@trunkline/test-support';
import { nodePorts } from '../../conformance/client/brokers.js';
import { type Connection, afterTest, connect } from '../backup/fixture.js';
import { CommandLine } from '../command.js';
import { BROKER_BIN, NodeProcesses, votersOf } from '../node-processes.js';
import { RecoveryApp } from '../recovery-app.js';

const IDS = [1, 2, 3];
const WAIT_MS = 60_000;

function brokerCommand(...args: string[]) {
  const { status, stdout, stderr } = spawnSync(process.execPath, [BROKER_BIN, ...args]);
  return { status, output: `${String(stdout)}${String(stderr)}` };
}

function createNodes(): NodeProcesses {
  const nodes = new NodeProcesses();
  afterTest(() => nodes.close());
  return nodes;
}

/** Three nodes with the topic `orders` on all of them, and the topic `single` only on node 3. */
async function startCluster() {
  const nodes = createNodes();
  const path = (name: string) => join(nodes.dir, name);
  const base = await freePorts(6);
  const [first, second] = [IDS.map((id) => base + id - 1), IDS.map((id) => base + id + 2)];
  const start = (id: number, ports: number[], launcher = nodes) =>
    launcher.startBroker(id, ports[id - 1]!, {
      'node.id': id,
      'controller.quorum.voters': votersOf(IDS, (voter) => `127.0.0.1:${ports[voter - 1]}`),
    });
  for (const id of IDS) nodes.formatBroker(id, 'original');
  await Promise.all(IDS.map((id) => start(id, first)));
  const live = connect(`127.0.0.1:${first[0]}`);
  await until('all brokers are up', async () => (await live.admin.cluster.describe()).brokers.length === 3, WAIT_MS);
  await live.create('orders', { 'min.insync.replicas': '2' }, [2, 1, 3]);
  await live.create('single', {}, [3]);
  await live.send('orders', 'a');
  await live.send('single', 'only');
  const app = new RecoveryApp();
  afterTest(() => app.close());
  await app.workBefore(`127.0.0.1:${first[0]}`);
  return { path, first, second, start, nodes, live, app };
}

function eventually(connection: Connection, topic: string, expected: string[]) {
  return until(topic, async () => (expect(await connection.values(topic)).toEqual(expected), true), WAIT_MS);
}

function rebuild(...args: string[]): string {
  const { status, output } = brokerCommand('recover-quorum', '--yes', ...args);
  expect({ status, output }).toMatchObject({ status: 0 });
  return /cluster\.id=(\S+)/.exec(output)![1]!;
}

it.each(['new', 'swapped'])(
  'starts after all voters have moved to %s addresses',
  async (kind) => {
    const { first, second, start, nodes, app } = await startCluster();
    await Promise.all(IDS.map((id) => nodes.stop(id)));
    const ports = kind === 'new' ? second : [...first.slice(1), first[0]!];
    await Promise.all(IDS.map((id) => start(id, ports)));

    const moved = connect(`127.0.0.1:${ports[0]}`);
    await moved.send('orders', 'b');
    await eventually(moved, 'orders', ['a', 'b']);
    await app.checkAfter(`127.0.0.1:${ports[0]}`);
  },
  240_000,
);

it('rebuilds the quorum from one node that was killed under load, and keeps the former nodes out', async () => {
  const { path, first, second, start, nodes, live, app } = await startCluster();
  const cli = new CommandLine(() => ({ TRUNKLINE_BROKERS: `127.0.0.1:${first[0]}` }));
  await cli.values('backup', 'create', path('backups'));
  const sent = ['a'];
  const sending = async () => {
    for (let index = 0; ; index += 1) sent.push(await live.send('orders', `${index}`).then(() => `${index}`));
  };
  sending().catch(() => {});
  await until('the load is running', () => sent.length > 100, WAIT_MS);
  expect(brokerCommand('recover-quorum', path('node-1'), '--yes').output).toContain('is in use');
  const acknowledged = [...sent];
  await nodes.kill(1);
  await until('the others continue', () => sent.length > acknowledged.length + 20, WAIT_MS);
  await live.client.close({ timeoutMs: 0 }).catch(() => {});
  await Promise.all(IDS.map((id) => nodes.stop(id)));

  const identity = () => readFileSync(path('node-1/meta.properties'), 'utf8');
  const before = identity();
  const { output } = brokerCommand('recover-quorum', path('node-1'), '--dry-run');
  expect(output).toMatch(/no surviving replica and stay offline \(1\): single-0/);
  expect(brokerCommand('recover-quorum', path('node-1')).output).toContain('pass --yes');
  expect(identity()).toBe(before);
  writeFileSync(path('node-1/__cluster_metadata-0/unfinished-recovery'), '');
  await expect(start(1, first)).rejects.toThrow('was interrupted');
  const clusterId = rebuild(path('node-1'));

  await Promise.all([2, 3].map((id) => start(id, first)));
  const split = connect(`127.0.0.1:${first[1]}`);
  await split.create('split', {}, [2]);
  await split.send('orders', 'from the former cluster');
  // The survivor keeps its address, so the former nodes reach it.
  const ports = [first[0]!, second[1]!, second[2]!];
  await start(1, ports);
  const replacement = createNodes();
  replacement.formatBroker(2, clusterId, BROKER_BIN, ['--join']);
  await start(2, ports, replacement);
  const rebuilt = connect(`127.0.0.1:${ports[0]}`);
  await rebuilt.send('orders', 'rebuilt');
  const values = await rebuilt.values('orders');
  expect(values.slice(0, acknowledged.length)).toEqual(acknowledged);
  expect(values.slice(acknowledged.length).filter((value) => !/^\d+$/.test(value))).toEqual(['rebuilt']);
  expect((await rebuilt.admin.topics.list()).map(({ name }) => name)).not.toContain('split');
  expect(await abortAs('node-2@original', ports[0]!)).toBe('INCONSISTENT_CLUSTER_ID');

  await Promise.all([2, 3].map((id) => nodes.kill(id)));
  expect(brokerCommand('recover-quorum', path('node-3'), '--join', clusterId, '--yes')).toMatchObject({ status: 0 });
  await start(3, ports);
  await eventually(rebuilt, 'single', ['only']);
  for (const id of [2, 3]) {
    const add = ['quorum', 'add', `${id}`, '--listener', `PLAINTEXT://127.0.0.1:${ports[id - 1]}`, '--yes'];
    await until(`node ${id} votes`, () => cli.values(...add), WAIT_MS);
  }
  const isr = async () => (await rebuilt.admin.topics.describe(['orders'])).value('orders').partitions[0]!.isr;
  await until('all replicas are in sync', async () => (await isr()).length === 3, WAIT_MS);
  expect((await cli.run(['backup', 'create', path('backups')])).stderr).toContain('was rebuilt, so use a new location');
  expect(await cli.values('backup', 'create', path('new-backups'))).toMatchObject([{ clusterId }]);
  const dump = (dir: string) => brokerCommand('dump-log', '--records', path(`${dir}/orders-0`)).output;
  expect(dump('node-3')).toContain('rebuilt');
  expect(dump('node-3')).not.toContain('from the former cluster');
  await app.checkAfter(`127.0.0.1:${ports[0]}`);
}, 240_000);

it('serves from a lone survivor whose topics are older than the offsets of its groups', async () => {
  const { path, first, start, nodes, live, app } = await startCluster();
  const brokers = `127.0.0.1:${first[0]}`;
  const orders = { topic: 'orders', partition: 0 };
  await nodes.stop(1);
  cpSync(path('node-1'), path('earlier'), { recursive: true });
  await start(1, first);
  const cli = new CommandLine(() => ({ TRUNKLINE_BROKERS: brokers }));
  await until(
    'node 1 has caught up',
    async () => {
      const { partitions } = (await live.admin.topics.describe(['__consumer_offsets'])).values()[0]!;
      return partitions.every(({ isr }) => isr.includes(1));
    },
    WAIT_MS,
  );
  await app.workAtRisk(brokers);
  await live.send('orders', 'lost');
  (await live.admin.groups.alterOffsets('no-epoch', [{ ...orders, offset: 2 }])).check();
  await live.client.close({ timeoutMs: 100 });
  await Promise.all(IDS.map((id) => nodes.kill(id)));
  for (const name of readdirSync(path('earlier')).filter((each) => /^(app\.|orders-)/.test(each))) {
    rmSync(path(`node-1/${name}`), { recursive: true });
    cpSync(path(`earlier/${name}`), path(`node-1/${name}`), { recursive: true });
  }

  rebuild(path('node-1'));
  await start(1, first);
  const rebuilt = connect(brokers);
  (await rebuilt.admin.configs.alter([{ type: 'broker', name: '', set: { 'min.insync.replicas': '1' } }])).check();
  await cli.values('topics', 'alter', 'orders', '--set', 'min.insync.replicas=1');
  await rebuilt.send('orders', 'b', 'c');
  const offsets = await rebuilt.admin.groups.listOffsets([{ groupId: 'no-epoch' }]);
  expect(offsets.value('no-epoch').value(orders)).toMatchObject({ offset: 1 });
  (await rebuilt.admin.topics.create([{ name: 'created-afterwards' }])).check();
  await rebuilt.send('created-afterwards', 'd');
  await app.checkAfter(brokers);
}, 240_000);

it('rejects a rebuild while the other voters are running, and moves all survivors into a separate cluster', async () => {
  const { path, second, start, nodes, app } = await startCluster();
  await nodes.stop(1);
  expect(brokerCommand('recover-quorum', path('node-1'), '--yes')).toMatchObject({
    status: 1,
    output: expect.stringContaining('the quorum is not lost'),
  });
  await Promise.all(IDS.map((id) => nodes.stop(id)));
  expect(brokerCommand('recover-quorum', path('node-1'), '--survivors', '9').output).toContain(
    'node 9 is not a broker',
  );

  const clusterId = rebuild(path('node-1'), '--survivors', '2,3');
  for (const id of [2, 3]) rebuild(path(`node-${id}`), '--join', clusterId);
  await Promise.all(IDS.map((id) => start(id, second)));
  const rebuilt = connect(`127.0.0.1:${second[0]}`);
  await rebuilt.send('orders', 'b');
  await eventually(rebuilt, 'orders', ['a', 'b']);
  await eventually(rebuilt, 'single', ['only']);
  await app.checkAfter(`127.0.0.1:${second[0]}`);
}, 240_000);

/** Sends an abort marker as a transaction coordinator does, and returns the error. */
async function abortAs(clientId: string, port: number): Promise<string> {
  const client = new KafkaClient({ bootstrap: `127.0.0.1:${port}`, clientId }, nodePorts());
  afterTest(() => client.close({ timeoutMs: 100 }));
  const topics = [{ name: 'orders', partitionIndexes: [0] }];
  const markers = [{ producerId: 7n, producerEpoch: 0, transactionResult: false, coordinatorEpoch: 0, topics }];
  const { body } = await client.cluster.request({ kind: 'anyone' }, WriteTxnMarkers, { markers });
  return errorName(body.markers[0]!.topics[0]!.partitions[0]!.errorCode);
}
