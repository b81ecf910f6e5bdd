import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import { Bus, queue, text } from '@trunkline/bus';
import { busInternals } from '@trunkline/bus/internal';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { type KafkaEngine, kafka } from '@trunkline/engine-kafka';
import type { AclBinding } from '@trunkline/kafka-client';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import { TestCli } from '../../../../apps/cli/src/in-process.js';

const WAIT_MS = 30_000;
const HOUR_MS = 3_600_000;
const buses: Bus[] = [];
let broker: EmbeddedBroker;
let root: KafkaEngine;

beforeAll(async () => {
  const set = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:root',
    'sasl.enabled.mechanisms': 'PLAIN',
    'listener.name.sasl_plaintext.plain.sasl.jaas.config':
      'org.apache.kafka.common.security.plain.PlainLoginModule required user_root="secret" user_limited="secret";',
  };
  broker = await EmbeddedBroker.start({ memory: true, listeners: 'SASL_PLAINTEXT://127.0.0.1:0', set });
  await (root = engineOf('root', true)).start();
  for (const resourceType of ['topic', 'group'] as const) await addAcl({ resourceType, resourceName: 'trunkline.' });
}, WAIT_MS);
afterEach(() => Promise.all(buses.splice(0).map((bus) => bus.close())), WAIT_MS);
afterAll(() => root.close().then(() => broker.close()), WAIT_MS);

function engineOf(username: string, jobStore: boolean) {
  const sasl = { mechanism: 'PLAIN', username, password: 'secret' } as const;
  return kafka({ brokers: [broker.bootstrap], sasl, jobStore, partitions: 1 });
}

async function start(username: string, jobStore: boolean, register: (bus: Bus) => void = () => {}) {
  const engine = engineOf(username, jobStore);
  const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom, announcements: false });
  buses.push(bus);
  register(bus);
  await bus.start();
  return bus;
}

/** By default, it allows the user `limited` everything on the topics with a prefix. */
async function addAcl(given: Partial<AclBinding> & { resourceName: string }) {
  const subject = { principal: 'User:limited', host: '*', permission: 'allow' } as const;
  const acl = { ...subject, resourceType: 'topic', patternType: 'prefixed', operation: 'all', ...given } as const;
  const { acls } = root.native().admin();
  (await acls.create([acl])).check();
  await until('the ACL is enforced', async () => (await acls.describe(acl)).length > 0, WAIT_MS);
}

async function allowQueue(name: string, patternType: 'literal' | 'prefixed') {
  await addAcl({ resourceName: name, patternType });
  await addAcl({ resourceType: 'group', resourceName: name });
}

/** A sender that may not use the queue's own delay log uses the shared one. */
async function enqueueShared(contract: ReturnType<typeof tracked>, id: string) {
  await allowQueue(contract.name, 'prefixed');
  await addAcl({ resourceName: `${contract.name}.tl-delays`, permission: 'deny' });
  await (await start('limited', false)).enqueue(contract, id, { id, delayMs: HOUR_MS });
}

const tracked = (name: string) => queue(name, text(), { tracked: true });
const stageOf = (name: string) => root.capabilities.jobs!.moves.stageOf(name);
const migrate = async (username: string, name: string) =>
  await busInternals(await start(username, true)).migrateToJobStore(name);

it('does not migrate a queue whose states are hidden, which would run its cancelled jobs', async () => {
  const Reports = tracked('reports');
  const before = await start('root', false, (bus) => bus.work(Reports, () => {}));
  await before.enqueue(Reports, 'cancelled', { id: 'cancelled', delayMs: HOUR_MS });
  await before.job(Reports, 'cancelled').cancel();
  await before.close();
  await allowQueue('reports', 'literal');
  await addAcl({ resourceName: 'reports.tl-delays' });
  await expect(migrate('limited', 'reports')).rejects.toThrow('allow Describe on the topic prefix "reports."');
  await addAcl({ resourceName: 'reports.', operation: 'describe' });
  await expect(migrate('limited', 'reports')).rejects.toThrow('allow Read on reports.tl-jobs');
  expect(await stageOf('reports')).toBe('log');

  await allowQueue('reports.', 'prefixed');
  expect(await migrate('limited', 'reports')).toBe('migrated');
  expect(await (await start('root', true)).job(Reports, 'cancelled').status()).toMatchObject({ state: 'cancelled' });
}, 60_000);

it('does not migrate a queue whose waiting high-priority jobs are hidden', async () => {
  const Mails = queue('mails', text(), { priorities: true });
  await (await start('root', false, (bus) => bus.work(Mails, () => {}))).close();
  await (await start('root', false)).enqueue(Mails, 'urgent', { priority: 'high' });
  await allowQueue('mails', 'prefixed');
  await addAcl({ resourceName: 'mails.high', patternType: 'literal', permission: 'deny' });
  await expect(migrate('limited', 'mails')).rejects.toThrow('ACLs hide mails.high');
  expect(await stageOf('mails')).toBe('log');
}, 60_000);

it.each([
  ['queues purge QUEUE', 'tl-jobs'],
  ['queues purge QUEUE', 'high'],
  ['queues migrate QUEUE --to partitions', 'high'],
  ['groups reset QUEUE.workers --to latest', 'tl-jobs'],
  ['consume QUEUE --group QUEUE.workers --limit 1', 'tl-jobs'],
])(
  'rejects "%s" while the channel %s is hidden',
  async (command, suffix) => {
    const name = `${command.split(' ', 2).join('-').toLowerCase()}-${suffix}`;
    const Jobs = queue(name, text(), {
      tracked: suffix === 'tl-jobs',
      priorities: true,
      sharing: 'partitions',
    } as object);
    const worker = await start('root', false, (bus) => bus.work(Jobs, () => {}));
    await worker.enqueue(Jobs, 'done');
    await until('the job has run', async () => (await worker.backlog(Jobs)).jobs === 0, WAIT_MS);
    await worker.drain(WAIT_MS);
    await (await start('root', false)).enqueue(Jobs, 'waiting');
    await allowQueue(name, 'prefixed');
    await addAcl({ resourceName: `${name}.${suffix}`, patternType: 'literal', permission: 'deny' });
    using folder = mkdtempDisposableSync(join(tmpdir(), 'trunkline-login-'));
    const login = join(folder.path, 'client.properties');
    writeFileSync(
      login,
      'security.protocol=SASL_PLAINTEXT\nsasl.mechanisms=PLAIN\nsasl.username=limited\nsasl.password=secret',
    );
    const args = [...command.replaceAll('QUEUE', name).split(' '), '--yes', '--command-config', login];
    const result = await new TestCli(() => broker.bootstrap).run(args);
    expect(result).toMatchObject({ code: 1, stderr: expect.stringContaining(`ACLs hide ${name}.${suffix}`) });
  },
  60_000,
);

it('does not migrate a tracked queue with a job in the shared delay log, which could run twice', async () => {
  const Exports = tracked('exports');
  await (await start('root', false, (bus) => bus.work(Exports, () => {}))).close();
  await enqueueShared(Exports, 'later');
  await expect(migrate('root', 'exports')).rejects.toThrow('1 delayed job(s) wait in trunkline.delays');
  expect(await stageOf('exports')).toBe('log');
}, 60_000);

it("repeats no job of an outdated state log while the shared delay log has another queue's jobs", async () => {
  const [Before, After] = [tracked('scans'), queue('scans', text())];
  const runs: string[] = [];
  const work = (bus: Bus) => bus.work(After, (job) => void runs.push(job));
  const worker = await start('root', false, work);
  await (await start('root', false)).enqueue(Before, 'once', { id: 'once', delayMs: 200 });
  await until('the delayed job', () => runs.length === 1, WAIT_MS);
  await worker.drain(WAIT_MS);
  await enqueueShared(tracked('others'), 'later');
  await (await start('root', false)).enqueue(Before, 'soon', { id: 'soon', delayMs: 30_000 });
  await migrate('root', 'scans');
  expect((await (await start('root', true)).jobs(Before).list()).jobs).toMatchObject([{ id: 'soon' }]);
}, 60_000);

it("migrates with the planned rights of the queue's workers, and Describe on its prefix", async () => {
  const Renders = queue('renders', text(), { tracked: true, priorities: true });
  const worker = await start('root', false, (bus) => bus.work(Renders, () => {}));
  await worker.enqueue(Renders, 'later', { id: 'later', delayMs: HOUR_MS, priority: 'high' });
  for (const { resourceType, resourceName, patternType, operation } of worker.plan({ brokerType: 'trunkline' }).acls)
    await addAcl({ resourceType, resourceName, patternType, operation });
  await worker.close();
  await addAcl({ resourceName: 'renders.', operation: 'describe' });
  expect(await migrate('limited', 'renders')).toBe('migrated');
  expect(await (await start('root', true)).job(Renders, 'later').status()).toMatchObject({ state: 'delayed' });
}, 60_000);
