import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { folder } from '@trunkline/claims';
import type { Cluster } from '@trunkline/kafka-client';
import { Backups, EmbeddedBroker } from '@trunkline/engine-embedded';
import { ZERO_UUID } from '@trunkline/kernel';
import { BACKUP_CUT_STEPS, BackupCut, errorName } from '@trunkline/kafka-protocol';
import { until } from '@trunkline/test-support';
import { remoteSource } from '../../../apps/cli/src/backup/remote-source.js';
import { Nodes } from '../operations/nodes.js';
import { type Connection, afterCut, afterTest, connect, scratch } from './fixture.js';
import { expectWholeTransfers, repeat, startTransfers } from './load.js';

const IDS = [1, 2, 3];
const WAIT_MS = 60_000;
const { open, hold, release } = BACKUP_CUT_STEPS;
let nodes: Nodes;

beforeAll(async () => {
  nodes = await Nodes.create(3);
  for (const id of IDS) nodes.format(id, 'cut');
  const settings = { 'log.cleaner.backoff.ms': '50', 'transaction.state.log.num.partitions': '3' };
  await Promise.all(IDS.map((id) => nodes.start(id, settings)));
});
afterAll(() => nodes.close());

async function setUp() {
  const path = scratch();
  const backups = new Backups(folder(path('backups')));
  const live = connect(nodes.bootstrap, IDS);
  const count = nodes.bootstrap.split(',').length;
  await until(
    'the brokers are up',
    async () => (await live.admin.cluster.describe()).brokers.length === count,
    WAIT_MS,
  );
  const { cluster } = connect(nodes.bootstrap).client;
  const restore = async (id: number) => {
    const dataDir = path(`restored-${id}`);
    await backups.restore({ dataDir, id });
    const broker = await EmbeddedBroker.start({ dataDir, listeners: 'PLAINTEXT://127.0.0.1:0' });
    afterTest(() => broker.close());
    return connect(broker.bootstrap);
  };
  const source = remoteSource(cluster, { timeoutMs: WAIT_MS });
  return { backups, live, cluster, restore, target: { backupSource: () => source } };
}

/** Delays the requests for a hold, as an uneven network would. */
function delayHolds(cluster: Cluster, delayMsOf: (nodeId: number) => number) {
  const send = cluster.send.bind(cluster);
  cluster.send = (nodeId, api, body, ...rest) => {
    if (api.key !== BackupCut.key || Reflect.get(body as object, 'step') !== hold) send(nodeId, api, body, ...rest);
    else setTimeout(() => send(nodeId, api, body, ...rest), delayMsOf(nodeId));
  };
}

/** Writes 0, 1, 2 and so on round the three leaders, each after the previous one was acknowledged. */
function startChain({ client }: Connection, topic: string, options: Parameters<typeof client.producer>[0]) {
  const producer = client.producer(options);
  return repeat((index) => producer.send({ topic, partition: index % 3, value: String(index) }));
}

async function openSession(cluster: Cluster, nodeId: number) {
  await cluster.refresh();
  let backupSessionId = ZERO_UUID;
  const request = async (step: number) => {
    const { body } = await cluster.request({ kind: 'node', nodeId }, BackupCut, { backupSessionId, step });
    if (step === open) ({ backupSessionId } = body);
    return errorName(body.errorCode);
  };
  expect(await request(open)).toBe('NONE');
  return request;
}

it('has every record that an included one depends on, however late a node is reached', async () => {
  const { backups, live, cluster, restore, target } = await setUp();
  await live.topics.create(['all', 'one', 'debits', 'credits']);
  const loops = [
    startChain(live, 'all', {}),
    startChain(live, 'one', { acks: 1, idempotent: false }),
    await startTransfers(live, 'first'),
    await startTransfers(live, 'second'),
  ];
  await until('the load is running', () => loops.every(({ count }) => count > 10), WAIT_MS);
  const delaysMs = [1_200]; // The first attempt outlasts the holds of the other nodes.
  let lateId: number;
  delayHolds(cluster, (nodeId) => (nodeId === lateId ? (delaysMs.pop() ?? 200) : 0));
  const acknowledged = new Map<number, number[]>();
  for (lateId of IDS) {
    const counts = loops.map(({ count }) => count);
    acknowledged.set((await backups.create(target)).id, counts);
  }
  await Promise.all(loops.map((loop) => loop.stop()));

  for (const [id, counts] of acknowledged) {
    const restored = await restore(id);
    for (const [index, topic] of ['all', 'one'].entries()) {
      const numbers = (await restored.values(topic)).map(Number).toSorted((left, right) => left - right);
      expect({ topic, numbers }).toEqual({ topic, numbers: [...numbers.keys()] });
      expect(numbers.length).toBeGreaterThanOrEqual(counts[index]!);
    }
    await expectWholeTransfers(restored, 10);
  }
});

it('finds a cut while applications keep creating topics', async () => {
  const { backups, live, cluster, restore } = await setUp();
  await live.create('tenants', {}, IDS);
  const loops = IDS.map((id) => {
    const { create, send } = connect(nodes.bootstrap);
    return repeat(async (index) => {
      await create(`tenant-${id}-${index}`, {}, IDS);
      await send('tenants', `tenant-${id}-${index}`);
    });
  });
  await until('the load is running', () => loops.every(({ count }) => count > 1), WAIT_MS);
  delayHolds(cluster, (nodeId) => (nodeId === 1 ? 50 : 0));
  const { id } = await backups
    .create({ backupSource: () => remoteSource(cluster, { timeoutMs: 30_000 }) })
    .finally(() => Promise.all(loops.map((loop) => loop.stop())));

  const restored = await restore(id);
  const tenants = await restored.values('tenants');
  expect(tenants.length).toBeGreaterThanOrEqual(6);
  (await restored.admin.topics.describe(tenants)).check();
  (await live.admin.topics.delete(await live.values('tenants'))).check();
});

it.each(['hangs', 'dies'])('acknowledges sends again if the backup %s during its cut', async (fate) => {
  const { live } = await setUp();
  await live.create(fate, {}, IDS);
  await live.send(fate, 'before');
  const { client } = connect(nodes.bootstrap);
  const request = await openSession(client.cluster, 1);
  expect(await request(hold)).toBe('NONE');
  if (fate === 'dies') await client.close();

  await live.send(fate, 'after');
  expect(await live.values(fate)).toEqual(['before', 'after']);
  if (fate === 'hangs') expect(await request(release)).toBe('REQUEST_TIMED_OUT');
});

it('rejects a cut during which the metadata changes, and steps that are unknown or out of order', async () => {
  const { live, cluster } = await setUp();
  const request = await openSession(cluster, 1);
  await live.create('after-the-pause', {}, IDS); // Otherwise the next creation could outlast the hold.
  expect(await request(9)).toBe('INVALID_REQUEST');
  expect(await request(release)).toBe('REQUEST_TIMED_OUT');
  expect(await request(hold)).toBe('NONE');
  await live.create('not-held');
  await live.send('not-held', 'a');
  expect(await request(release)).toBe('REQUEST_TIMED_OUT');
  (await live.admin.topics.delete(['not-held'])).check();
});

it('continues on the new leaders when a node is killed, and works while it is down', async () => {
  const { backups, live, cluster, restore, target } = await setUp();
  const compacted = { 'cleanup.policy': 'compact', 'segment.ms': '1', 'min.cleanable.dirty.ratio': '0' };
  await live.create('prices', { ...compacted, 'delete.retention.ms': '0' }, IDS);
  await live.create('bulk', {}, IDS);
  await live.create('pair', {}, [1, 2]); // It falls below `min.insync.replicas`.
  await live.send('bulk', '.'.repeat(500_000));
  for (const key of ['deleted', 'kept']) await live.put('prices', key, 'old');
  await backups.create(target);
  cluster.closeConnections('backup');
  await live.put('prices', 'deleted', null);
  await live.put('prices', 'last', 'old');
  await until('the tombstone is removed', async () => (await live.values('prices')).length === 2, WAIT_MS);
  await live.send('pair', 'acknowledged');

  const { copiedBytes } = await backups.create(
    afterCut(target, async () => {
      await nodes.kill(1);
      await live.put('prices', 'kept', 'new');
      await live.client.producer({ acks: 1, idempotent: false }).send({ topic: 'pair', value: 'not replicated' });
    }),
  );
  expect(copiedBytes).toBeLessThan(100_000);
  const restored = await restore(2);
  const prices = new Map((await restored.topics.read('prices')).map(({ key, value }) => [key, value]));
  expect(Object.fromEntries([...prices].filter(([, value]) => value !== ''))).toEqual({ kept: 'new', last: 'old' });
  expect(await restored.values('pair')).toEqual(['acknowledged']);
  expect(await restored.values('bulk')).toHaveLength(1);
});

it('fails, and stores no backup, while a partition has no leader', async () => {
  if (!nodes.bootstrap.includes(nodes.address(1))) await nodes.start(1);
  const { backups, live, cluster } = await setUp();
  await live.create('lonely');
  await nodes.stop(1);

  const creating = backups.create({ backupSource: () => remoteSource(cluster, { timeoutMs: 2_000 }) });
  await expect(creating).rejects.toThrow('partition lonely-0 is offline; start or repair node 1');
  expect(await backups.list()).toEqual([]);
});
