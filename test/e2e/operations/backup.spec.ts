import { expect, it } from '@jest/globals';
import { type Bus, cron, json, queue, topic } from '@trunkline/bus';
import { startBrokerProcess, until } from '@trunkline/test-support';
import { afterTest, connect, scratch } from '../backup/fixture.js';
import { expectWholeTransfers, repeat, startBus, startTransfers } from '../backup/load.js';
import { CommandLine } from '../command.js';
import { RecoveryApp } from '../recovery-app.js';
import { Nodes } from './nodes.js';

const WAIT_MS = 120_000;
/** The only settings that differ from the defaults: ACLs need an authorizer. */
const SETTINGS = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
};

const Ordered = topic('ordered', json<number>());
const Shipped = topic('shipped', json<number>());
const STEPS = Array.from({ length: 4 }, (_, index) => queue(`step-${index}`, json<number>()));
const Mail = queue('mail', json<string>(), { tracked: true });
const Report = queue('report', json<string>());

/** An order passes from a topic through several queues, with delays and retries, to another topic. */
function addPipeline(bus: Bus) {
  bus.subscribe(Ordered, (order) => bus.enqueue(STEPS[0]!, order));
  for (const [index, step] of STEPS.entries()) {
    const next = STEPS[index + 1];
    bus.work(step, async (order, { attempt }) => {
      if (order % 20 === index && attempt === 1) throw new Error('try again');
      await (next ? bus.enqueue(next, order, { delayMs: order % 5 === 0 ? 200 : 0 }) : bus.publish(Shipped, order));
    });
  }
}

async function createNodes() {
  const nodes = await Nodes.create(3);
  afterTest(() => nodes.close());
  return nodes;
}

async function startAlone(nodes: Nodes) {
  const port = Number(nodes.address(1).split(':')[1]);
  const broker = await startBrokerProcess(port, nodes.dataDir(1), { ...SETTINGS, 'http.listener': 'off' });
  afterTest(() => broker.kill());
  return broker;
}

async function grow(nodes: Nodes) {
  const clusterId = /cluster\.id=([\w-]+)/.exec(nodes.offline('grow', nodes.dataDir(1)).stdout)![1]!;
  for (const id of [2, 3]) nodes.format(id, clusterId, '--join');
  await nodes.start(1, SETTINGS);
  await Promise.all([2, 3].map((id) => nodes.start(id, SETTINGS)));
  await nodes.cli.values('cluster', 'grow', '--yes');
}

const securityOf = ({ cli }: Nodes) => Promise.all([cli.values('acls', 'list'), cli.values('users', 'list')]);

it('backs up a broker that grows and loses a node under load, and restores it to a new cluster', async () => {
  const location = scratch()('backups');
  const backUpIncrement = async ({ cli }: Nodes) => {
    const [backup] = (await cli.values('backup', 'create', location)) as { bytes: number; copiedBytes: number }[];
    expect(backup!.copiedBytes).toBeLessThan(backup!.bytes - 9_000_000);
  };
  const app = new RecoveryApp();
  afterTest(() => app.close());
  const original = await createNodes();
  const single = await startAlone(original);
  const early = connect(original.address(1));
  await early.topics.create(['bulk', 'debits', 'credits']);
  await early.send('bulk', ...Array.from({ length: 10 }, (_, index) => `${index}`.padEnd(900_000, '.')));
  await new CommandLine(() => ({ TRUNKLINE_BROKERS: original.address(1) })).values('backup', 'create', location);
  await single.stop();
  await grow(original);

  await original.cli.values('acls', 'add', '--principal', 'User:alice', '--operation', 'Read', '--topic', 'debits');
  await original.cli.run(['users', 'set', 'alice', '--password-stdin'], { input: 'secret\n' });
  await app.workBefore(original.bootstrap);
  const security = await securityOf(original);
  expect(JSON.stringify(security)).toMatch(/alice.*alice/);
  const [first, second] = [
    await startBus(original.bootstrap, addPipeline),
    await startBus(original.bootstrap, addPipeline),
  ];
  await first.schedules(Report).set('yearly', { recurrence: cron('0 3 1 7 *'), payload: 'year' });
  const schedule = await first.schedules(Report).get('yearly');
  for (const reader of ['ann', 'bob']) await first.enqueue(Mail, reader, { set: 'issue' });
  await first.jobSet(Mail, 'issue').seal({ queue: Report, payload: 'issue' });
  const orders = repeat((order) => first.publish(Ordered, order));
  const loops = [orders, await startTransfers(connect(original.bootstrap), 'transfer')];
  await until('the load is running', () => loops.every(({ count }) => count > 30), WAIT_MS);
  await backUpIncrement(original);
  const acknowledged = orders.count;
  await Promise.all([original.kill(1), backUpIncrement(original)]);
  await Promise.all(loops.map((loop) => loop.stop()));
  await Promise.all([first.close(), second.close()]);
  await original.close();

  const successor = await createNodes();
  const restored = await successor.cli.values('backup', 'restore', location, '--data-dir', successor.dataDir(1));
  expect(restored).toMatchObject([{ id: 3, nodeId: 1, expiredTopics: [] }]);
  expect(successor.offline('check', successor.dataDir(1))).toMatchObject({ status: 0 });
  const alone = await startAlone(successor);
  await expectWholeTransfers(connect(successor.address(1)), 15);
  await app.checkAfter(successor.address(1));
  await alone.stop();
  await grow(successor);
  await backUpIncrement(successor);
  await successor.kill(1);

  expect(await securityOf(successor)).toEqual(security);
  const runs: string[] = [];
  const service = await startBus(successor.bootstrap, (bus) => {
    addPipeline(bus);
    for (const each of [Mail, Report]) bus.work(each, (payload) => void runs.push(payload));
  });
  const { values } = connect(successor.bootstrap);
  const ordered = await values('ordered');
  expect(ordered.length).toBeGreaterThanOrEqual(acknowledged);
  const isDone = async () => {
    const shipped = new Set(await values('shipped'));
    expect(ordered.filter((order) => !shipped.has(order))).toEqual([]);
    expect(runs.toSorted()).toEqual(['ann', 'bob', 'issue']);
    return true;
  };
  await until('every order is shipped, and the set has ended', isDone, WAIT_MS);
  expect(await service.schedules(Report).get('yearly')).toEqual({ ...schedule, payload: 'year' });
  await app.checkAfter(successor.bootstrap);
}, 600_000);
