import { expect, it } from '@jest/globals';
import { Bus, fixed, json, queue, topic } from '@trunkline/bus';
import { KafkaClient, ShareConsumer } from '@trunkline/kafka-client';
import { EmbeddedCluster } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import { groupProgress } from '../../../../libs/engine-kafka/src/group-progress.js';
import { nodePorts } from '../../../conformance/client/brokers.js';
import { take, valuesOf } from '../../../conformance/client/share-fixture.js';
import { afterTest } from '../../../e2e/backup/fixture.js';
import { RecoveryApp } from '../../../e2e/recovery-app.js';

const Orders = topic('orders', json<string>(), { partitions: 1 });
const ORDERS = { topic: 'orders', partition: 0 };
const NEW = ['new-0', 'new-1', 'new-2', 'new-3', 'new-4', 'new-5'];

async function startCluster() {
  const set = { 'min.insync.replicas': '1', 'log.retention.check.interval.ms': '500' };
  const cluster = await EmbeddedCluster.start({ nodes: 3, memory: true, set });
  afterTest(() => cluster.close());
  const client = new KafkaClient({ bootstrap: cluster.bootstrap }, nodePorts());
  afterTest(() => client.close({ timeoutMs: 100 }));
  const admin = client.admin();

  async function start(register: (bus: Bus) => void = () => {}, jobStore = true) {
    const engine = kafka({ brokers: cluster.bootstrap.split(','), jobStore });
    const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom });
    afterTest(() => bus.close());
    register(bus);
    await bus.start();
    return bus;
  }

  /** The topics lose what `work` writes. The internal ones, with the state of the groups, lose nothing. */
  async function lose(work: () => Promise<unknown>) {
    const names = (await admin.topics.list()).map(({ name }) => name).filter((name) => !name.startsWith('__'));
    const partitions = (await admin.topics.describe(names))
      .values()
      .flatMap(({ name, partitions: all }) => all.map(({ partition }) => ({ topic: name, partition })));
    const areLedBy = (node?: number) => partitions.every((one) => cluster.leaderOf(one.topic, one.partition) === node);
    await cluster.waitUntilHealthy();
    (await admin.cluster.alterReassignments(partitions.map((one) => ({ ...one, replicas: [2, 3] })))).check();
    await cluster.stop(3);
    await until('node 2 leads', () => areLedBy(2));
    await work();
    await cluster.crash(2);
    await cluster.restart(3);
    await until('the partitions are offline', () => areLedBy(undefined), 60_000);
    (await admin.cluster.electLeaders('unclean', partitions)).check();
    await cluster.restart(2);
    await cluster.waitUntilHealthy();
  }

  async function startEngine() {
    const engine = kafka({ brokers: cluster.bootstrap.split(','), jobStore: false });
    const operator = new Bus({ service: 'operator', engine, clock: nodeClock, random: nodeRandom });
    afterTest(() => operator.close());
    await operator.start();
    return engine;
  }

  return { cluster, client, admin, start, startEngine, lose };
}

const publish = (bus: Bus, ids: string[]) => Promise.all(ids.map((id) => bus.publish(Orders, id, { key: id })));
const eventually = (check: () => void) => until('the expectation holds', () => (check(), true));

it.each([false, true])('an application works after an unclean election (keeps running: %s)', async (keepsRunning) => {
  const { cluster, lose } = await startCluster();
  const app = new RecoveryApp();
  afterTest(() => app.close());
  await app.workBefore(cluster.bootstrap);
  await lose(() => app.workAtRisk(cluster.bootstrap, { keepsRunning }));
  await app.checkAfter(cluster.bootstrap);
});

it('keeps the progress before the loss and forgets the rest, also of transactions and leases', async () => {
  const { start, lose } = await startCluster();
  const Leased = queue('leased', json<string>(), { partitions: 1 });
  const handled = { blocked: [] as string[], transactional: [] as string[], leased: [] as string[] };
  const register = (bus: Bus) => {
    const failOne = (id: string) => {
      handled.blocked.push(id);
      if (id === 'retried') throw new Error('holds the position back');
    };
    bus.subscribe(Orders, failOne, { retry: { attempts: 2, backoff: fixed(600_000) } });
    bus.subscribe(Orders, (id) => void handled.transactional.push(id), { group: 'exact', transactional: true });
    bus.work(Leased, (id) => void handled.leased.push(id));
  };
  const sender = await start(undefined, false);
  const sent: string[] = [];
  const handle = async (ids: string[]) => {
    sent.push(...ids);
    await Promise.all([publish(sender, ids), ...ids.map((id) => sender.enqueue(Leased, id, { key: 'one' }))]);
    const bus = await start(register, false);
    await eventually(() => expect(handled).toEqual({ blocked: sent, transactional: sent, leased: sent }));
    await bus.drain(5_000);
  };

  await handle(['retried', 'kept']);
  await lose(() => handle(['lost-0', 'lost-1', 'lost-2']));
  await handle(NEW);
});

it('keeps a running table and a subscriber that has read nothing up to date', async () => {
  const { start, lose } = await startCluster();
  const Prices = topic('prices', json<number>(), { partitions: 1, compact: true });
  const bus = await start();
  await Promise.all([bus.publish(Prices, 1, { key: 'anvil' }), publish(bus, ['kept'])]);
  const prices = bus.table(Prices);
  await prices.ready();
  const handled: string[] = [];
  await lose(async () => {
    for (const price of [2, 3]) await bus.publish(Prices, price, { key: 'anvil' });
    await until('the table is current', () => prices.get('anvil') === 3);
    await publish(bus, ['lost-0', 'lost-1']);
    await start((other) => other.subscribe(Orders, (id) => void handled.push(id), { broadcast: true }));
  });

  await Promise.all([bus.publish(Prices, 4, { key: 'anvil' }), publish(bus, NEW)]);
  await eventually(() => expect({ price: prices.get('anvil'), handled }).toEqual({ price: 4, handled: NEW }));
});

it('corrects the commits without a leader epoch that were made before the loss', async () => {
  const { admin, start, lose } = await startCluster();
  const bus = await start();
  const commit = async (groupId: string, offset: number, metadata: string) =>
    (await admin.groups.alterOffsets(groupId, [{ ...ORDERS, offset, metadata }])).check();
  const committed = async (groupId: string) =>
    (await admin.groups.listOffsets([{ groupId }])).value(groupId).value(ORDERS);
  await publish(bus, ['kept-0', 'kept-1']);
  await commit('behind', 1, 'a note');
  await lose(async () => {
    await publish(bus, ['lost-0', 'lost-1']);
    await commit('beyond', 4, '');
    await commit('progress', 1, 'trunkline at=1 done=BC.');
  });
  await publish(bus, NEW);
  await commit('later', 4, '');

  // The coordinators are on node 1, and then also lead the partition.
  for (const replicas of [[3], [1]]) {
    (await admin.cluster.alterReassignments([{ ...ORDERS, replicas }])).check();
    const leader = async () => (await admin.topics.describe(['orders'])).value('orders').partitions[0]!.leader;
    await until('the partition has moved', async () => (await leader()) === replicas[0]);
    expect(await Promise.all(['behind', 'beyond', 'progress', 'later'].map(committed))).toMatchObject([
      { offset: 1, metadata: 'a note' },
      { offset: 2 },
      { offset: 1, metadata: '' },
      { offset: 4 },
    ]);
  }
});

it('counts and retains the jobs that are enqueued after the loss, while no worker runs', async () => {
  const { admin, start, lose } = await startCluster();
  const queues = ['owned', 'leased', 'reopened'].map((name) => queue(name, json<string>(), { partitions: 1 }));
  const sender = await start(undefined, false);
  const enqueue = async (ids: string[]) => {
    for (const id of ids) await Promise.all(queues.map((one) => sender.enqueue(one, id, { key: 'one' })));
  };
  const expectHandled = async (ids: string[]) => {
    const handled = queues.map((): string[] => []);
    const worker = await start((bus) => {
      for (const [at, one] of queues.entries()) {
        bus.work(one, (id) => void handled[at]!.push(id), { transactional: one.name === 'owned' });
      }
    }, false);
    await eventually(() => expect(handled).toEqual([ids, ids, ids]));
    await worker.drain(5_000);
  };
  const configure = async (set: Record<string, string>) =>
    (await admin.configs.alter(queues.map(({ name }) => ({ type: 'topic', name, set })))).check();
  const logStarts = async () => {
    const found = await admin.offsets.list(queues.map(({ name }) => ({ topic: name, partition: 0, at: 'earliest' })));
    return found.values().map(({ offset }) => offset);
  };
  await enqueue(['kept']);
  await expectHandled(['kept']);
  await configure({ 'segment.ms': '1' });
  const lost = NEW.map((id) => `lost-${id}`);
  await lose(() => enqueue(lost).then(() => expectHandled(lost)));
  const idle = await start((bus) => bus.work(queues[2]!, () => {}), false);
  await idle.drain(5_000);
  await enqueue(NEW);

  const { jobs } = await sender.backlog(queues[0]!);
  await configure({ 'retention.ms': '1' });
  await until('retention has run', async () => !(await logStarts()).includes(0));
  expect({ jobs, logStarts: await logStarts() }).toEqual({ jobs: NEW.length, logStarts: [1, 1, 1] });
  await expectHandled(NEW);
});

it('corrects the share state from before the loss, once, and keeps a later reset', async () => {
  const { client, admin, start, lose } = await startCluster();
  const bus = await start();
  const reset = async (groupId: string, startOffset: number) =>
    (await admin.shareGroups.alterOffsets(groupId, [{ ...ORDERS, startOffset }])).check();
  const expectDelivered = async (groupId: string, ids: string[], released?: string) => {
    const consumer = new ShareConsumer(client.cluster, { groupId, acknowledgementMode: 'explicit' });
    consumer.subscribe(['orders']);
    const records = await take(consumer, 1, 10_000);
    const values = valuesOf(records).map((value) => JSON.parse(value) as string);
    for (const [at, record] of records.entries())
      consumer.acknowledge(record, values[at] === released ? 'release' : 'accept');
    await consumer.close();
    expect(values).toEqual(ids);
  };
  await publish(bus, ['kept-0', 'kept-1']);
  for (const groupId of ['beyond', 'behind', 'reset']) await reset(groupId, 0);
  await lose(async () => {
    await publish(bus, ['lost-0', 'lost-1']);
    const all = ['kept-0', 'kept-1', 'lost-0', 'lost-1'];
    await Promise.all([expectDelivered('beyond', all), expectDelivered('behind', all, 'kept-0')]);
  });
  await publish(bus, NEW);
  await reset('reset', 5);

  await expectDelivered('beyond', NEW);
  await expectDelivered('behind', ['kept-0', ...NEW]);
  await expectDelivered('reset', NEW.slice(3));
  await publish(bus, ['last']);
  await expectDelivered('beyond', ['last']);
});

it('reports and migrates the corrected progress of stopped queues', async () => {
  const { admin, start, startEngine, lose } = await startCluster();
  const queues = ['leased', 'owned', 'blocked'].map((name) => queue(name, json<string>(), { partitions: 1 }));
  const sender = await start(undefined, false);
  const engine = await startEngine();
  const groupOf = async (name: string) =>
    (await admin.groups.list()).find(({ groupId }) => groupId.includes(name))!.groupId;
  const enqueue = async (ids: string[]) => {
    for (const id of ids) await Promise.all(queues.map((one) => sender.enqueue(one, id, { key: id })));
  };
  const expectHandled = async (ids: string[], owned: string) => {
    const handled = queues.map((): string[] => []);
    const worker = await start((bus) => {
      for (const [at, one] of queues.entries()) {
        const handle = (id: string) => {
          handled[at]!.push(id);
          if (one.name === 'blocked' && id === 'kept-0') throw new Error('holds the position back');
        };
        const order = one.name === 'leased' && owned !== 'leased' ? ({ order: 'none' } as const) : {};
        bus.work(one, handle, {
          ...order,
          transactional: one.name === owned,
          retry: { attempts: 2, backoff: fixed(600_000) },
        });
      }
    }, false);
    await eventually(() => expect(handled.map((some) => some.toSorted())).toEqual([ids, ids, ids]));
    await worker.drain(5_000);
  };
  await enqueue(['kept-0', 'kept-1']);
  await expectHandled(['kept-0', 'kept-1'], 'owned');
  await lose(async () => {
    await enqueue(['lost-0', 'lost-1']);
    await expectHandled(['lost-0', 'lost-1'], 'owned');
  });
  await enqueue(NEW);

  const backlogs = await Promise.all(queues.map((one) => sender.backlog(one)));
  // The CLI and the console count the lag from this progress.
  const shown = await groupProgress(admin, [{ groupId: 'blocked.workers', type: 'classic' }]);
  expect({
    jobs: backlogs.map(({ jobs }) => jobs),
    finished: shown.get('blocked.workers')?.partitions[0]?.progress?.finished,
  }).toEqual({ jobs: [6, 6, 7], finished: [{ from: 1, until: 2 }] });
  await engine.capabilities.admin.migrateToPartitions!(['leased'], await groupOf('leased'));
  await expectHandled(NEW, 'leased');
});

it('corrects a commit when the only replica returns without its unsynced records', async () => {
  const { cluster, admin, start } = await startCluster();
  const bus = await start();
  await publish(bus, ['kept']);
  (await admin.cluster.alterReassignments([{ ...ORDERS, replicas: [2] }])).check();
  const replicas = async () => (await admin.topics.describe(['orders'])).value('orders').partitions[0]!.replicas;
  await until('the partition has moved', async () => (await replicas()).length === 1);
  (await admin.configs.alter([{ type: 'topic', name: 'orders', set: { 'trunkline.flush': 'os' } }])).check();
  // The group has read three more records than the log holds after the crash.
  (await admin.groups.alterOffsets('beyond', [{ ...ORDERS, offset: 4 }])).check();
  await cluster.crash(2);
  await cluster.restart(2);
  await cluster.waitUntilHealthy();
  await publish(bus, NEW);
  (await admin.groups.alterOffsets('later', [{ ...ORDERS, offset: 4 }])).check();

  const found = await admin.groups.listOffsets([{ groupId: 'beyond' }, { groupId: 'later' }]);
  expect(['beyond', 'later'].map((groupId) => found.value(groupId).value(ORDERS)?.offset)).toEqual([1, 4]);
});

it('names a working remedy for a snapshot marker without its chunks', async () => {
  const { admin, start, startEngine } = await startCluster();
  const Tracked = queue('tracked', json<string>(), { tracked: true, partitions: 1 });
  const sender = await start(undefined, false);
  await sender.enqueue(Tracked, 'kept', { id: 'kept' });
  await sender.close();
  const engine = await startEngine();
  const value = Buffer.from(JSON.stringify({ token: 'lost', position: 50, chunks: 1 }));
  await engine.publish([{ channel: 'tracked.tl-snapshots', key: Buffer.from('lost'), value, headers: new Map() }]);
  const stuck = await start(undefined, false);
  await expect(stuck.job(Tracked, 'kept').status()).rejects.toThrow(/lost records.*delete tracked.tl-snapshots/);

  await stuck.close();
  (await admin.topics.delete(['tracked.tl-snapshots'])).check();
  const handled: string[] = [];
  const worker = await start((bus) => bus.work(Tracked, (id) => void handled.push(id)), false);
  await worker.enqueue(Tracked, 'new');
  await eventually(() => expect(handled.toSorted()).toEqual(['kept', 'new']));
});

it('repeats and skips nothing after clean elections, a reset, deleted records and a re-created topic', async () => {
  const { cluster, admin, start } = await startCluster();
  const sender = await start();
  const handled = { blocked: [] as string[], transactional: [] as string[] };
  const register = (bus: Bus) => {
    const failOne = (id: string) => {
      handled.blocked.push(id);
      if (id === 'retried') throw new Error('holds the position back');
    };
    bus.subscribe(Orders, failOne, { retry: { attempts: 2, backoff: fixed(600_000) } });
    bus.subscribe(Orders, (id) => void handled.transactional.push(id), { group: 'exact', transactional: true });
  };
  const sent: string[] = [];
  const handle = async (id: string) => {
    sent.push(id);
    await publish(sender, [id]);
    await eventually(() => expect(handled).toEqual({ blocked: sent, transactional: sent }));
  };
  const changeLeader = async () => {
    const next = (cluster.leaderOf('orders')! % 3) + 1;
    (await admin.cluster.alterReassignments([{ ...ORDERS, replicas: [next] }])).check();
    await until('the partition has moved', () => cluster.leaderOf('orders') === next);
  };
  const deploy = async (id: string) => {
    const bus = await start(register);
    await handle(id);
    await changeLeader();
    await handle(`${id}, under another leader`);
    await bus.drain(5_000);
    await changeLeader();
  };

  await deploy('retried');
  await deploy('redeployed');
  await publish(sender, ['skipped']);
  for (const { groupId } of await admin.groups.list()) {
    (await admin.groups.alterOffsets(groupId, [{ ...ORDERS, offset: sent.length + 1 }])).check();
  }
  await deploy('reset');
  (await admin.topics.deleteRecords([{ ...ORDERS, before: sent.length + 1 }])).check();
  await deploy('emptied');
  const running = await start(register);
  (await admin.topics.delete(['orders'])).check();
  (await admin.topics.create([{ name: 'orders', partitions: 1 }])).check();
  await handle('re-created');
  await running.drain(5_000);
  await changeLeader();
  await deploy('last');
});
