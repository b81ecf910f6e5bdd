import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { Bus, json, queue } from '@trunkline/bus';
import type { AclBinding } from '@trunkline/kafka-client';
import { KafkaClient, kafka } from '@trunkline/engine-kafka';
import { utf8 } from '@trunkline/kernel';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { apacheKafkaVersion, describeUnless, startApacheKafka, until, whyLeftOut } from '@trunkline/test-support';
import { type RunningBroker, trunkline } from '../../../conformance/client/brokers.js';

const PORT = Number(process.env['TRUNKLINE_TEST_PORT'] ?? 30_100) - 56;
const USERS = ['admin', 'shop', 'mail', 'audit', 'legacy'];
const PROPERTIES = {
  'listener.security.protocol.map': 'CONTROLLER:PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT',
  'inter.broker.listener.name': 'PLAINTEXT',
  'sasl.enabled.mechanisms': 'PLAIN',
  'sasl.mechanism.inter.broker.protocol': 'PLAIN',
  'listener.name.plaintext.plain.sasl.jaas.config':
    'org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="admin" ' +
    `${USERS.map((user) => `user_${user}="${user}"`).join(' ')};`,
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:admin;User:ANONYMOUS',
};
const SHARED = 'trunkline.delays';
/** Only the log-based store forwards delayed jobs. */
const FORWARDED = { jobStore: false };
const WAIT_MS = 60_000;

function acl(
  user: string,
  resourceType: 'topic' | 'group',
  resourceName: string,
  overrides: Partial<AclBinding> = {},
): AclBinding {
  const defaults = { patternType: 'prefixed', host: '*', operation: 'all', permission: 'allow' } as const;
  return { ...defaults, principal: `User:${user}`, resourceType, resourceName, ...overrides };
}

describeUnless(whyLeftOut('Apache Kafka', apacheKafkaVersion()), 'delayed jobs on Apache Kafka with ACLs', () =>
  testDelayedJobs(() => startApacheKafka({ port: PORT, properties: PROPERTIES })),
);

describe('delayed jobs on our broker with ACLs', () => testDelayedJobs(() => trunkline.start(PROPERTIES)));

function testDelayedJobs(start: () => Promise<RunningBroker>): void {
  let server: RunningBroker;
  let operator: Bus;
  const buses: Bus[] = [];
  const logged: string[] = [];

  function createBus(service: string, jobStore = true): Bus {
    const sasl = { mechanism: 'PLAIN', username: service, password: service } as const;
    const engine = kafka({
      brokers: [server.bootstrap],
      sasl,
      jobStore,
      partitions: 1,
      heartbeatMs: 100,
      connectTimeoutMs: WAIT_MS,
    });
    const record = (line: string) => void logged.push(line);
    const logger = { debug: () => {}, info: () => {}, warn: record, error: record };
    const bus = new Bus({ service, engine, logger, clock: nodeClock, random: nodeRandom });
    if (service !== 'admin') buses.push(bus);
    return bus;
  }

  async function startWorker(service: string, name: string, { jobStore = true } = {}) {
    const bus = createBus(service, jobStore);
    const jobs = queue(`${service}.${name}`, json<number>());
    const seen = new Set<number>();
    bus.work(jobs, (job) => void seen.add(job));
    await bus.start();
    return { bus, jobs, seen };
  }

  const admin = () => operator.native(KafkaClient).admin();

  /** Adds or removes ACLs, and waits until the broker applies the change. */
  async function changeAcls(action: 'create' | 'delete', bindings: readonly AclBinding[]): Promise<void> {
    (await admin().acls[action](bindings)).check();
    const isApplied = async () =>
      (await admin().acls.describe(bindings.at(-1))).length === (action === 'create' ? 1 : 0);
    await until('the ACLs apply', isApplied, WAIT_MS);
  }

  beforeAll(async () => {
    server = await start();
    operator = createBus('admin');
    await operator.start();
    (
      await admin().topics.create([
        { name: 'trunkline.pauses', partitions: 1, configs: { 'cleanup.policy': 'compact' } },
      ])
    ).check();
    const ownNames = ['shop', 'mail', 'audit'].flatMap((user) => [
      acl(user, 'topic', `${user}.`),
      acl(user, 'group', `${user}.`),
    ]);
    await changeAcls('create', [...ownNames, acl('*', 'topic', 'trunkline.pauses', { operation: 'read' })]);
  });
  afterEach(() => Promise.all(buses.splice(0).map((bus) => bus.close())));
  afterAll(async () => {
    await operator?.close();
    await server?.close();
  });

  it('arrive in two services that are limited to their own names, after their senders have exited', async () => {
    const workers = await Promise.all([startWorker('shop', 'orders'), startWorker('mail', 'send')]);
    for (const { bus, jobs } of workers) {
      const sender = createBus(bus.service);
      await sender.start();
      await Promise.all(Array.from({ length: 20 }, (_, job) => sender.enqueue(jobs, job, { delayMs: 1_500 })));
      await sender.close();
    }
    await until('all jobs have run', () => workers.every(({ seen }) => seen.size === 20), WAIT_MS);
    expect(workers.map(({ bus }) => bus.health().status)).toEqual(['up', 'up']);
  });

  it('are held, with health down, while their queue may not be written', async () => {
    const { bus, jobs, seen } = await startWorker('audit', 'held', FORWARDED);
    const denial = acl('audit', 'topic', jobs.name, { patternType: 'literal', operation: 'write', permission: 'deny' });
    await changeAcls('create', [denial]);
    await bus.enqueue(jobs, 1, { delayMs: 100 });
    await until(
      'health is down',
      () => /audit.held.*TOPIC_AUTHORIZATION_FAILED/.test(bus.health().reason ?? ''),
      WAIT_MS,
    );
    expect(bus.health().status).toBe('down');
    await changeAcls('delete', [denial]);
    await until('the job has run', () => seen.has(1) && bus.health().status === 'up', WAIT_MS);
  });

  it('turn health down when the worker may not join the group that forwards them', async () => {
    await changeAcls('create', [acl('audit', 'group', 'audit.stuck.tl-delays', { permission: 'deny' })]);
    const { bus, jobs } = await startWorker('audit', 'stuck', FORWARDED);
    await bus.enqueue(jobs, 1, { delayMs: 100 });
    await until('health is down', () => bus.health().status === 'down', WAIT_MS);
    expect(bus.health().reason).toMatch(/audit.stuck.tl-delays.*GROUP_AUTHORIZATION_FAILED/);
  });

  it('in the shared log survive a service that may not write to their queue', async () => {
    (
      await admin().topics.create([
        { name: SHARED, partitions: 22 },
        { name: 'mail.old', partitions: 1 },
      ])
    ).check();
    await changeAcls('create', [acl('*', 'topic', SHARED), acl('*', 'group', SHARED)]);
    const producer = operator.native(KafkaClient).producer();
    const fields = {
      'content-type': 'application/json',
      'tl-delay-for': 'mail.old',
      'tl-not-before': String(Date.now()),
    };
    const headers = Object.entries(fields).map(([key, value]) => ({ key, value: utf8(value) }));
    await producer.sendAll(
      [0, 1, 20, 21].map((partition) => ({ topic: SHARED, partition, headers, value: utf8(String(partition)) })),
    );

    const other = await startWorker('shop', 'orders');
    await until('the other service has tried', () => logged.some((line) => line.includes('mail.old')), WAIT_MS);
    const { seen } = await startWorker('mail', 'old');
    await until('all jobs have run', () => seen.size === 4, WAIT_MS);
    expect(other.bus.health().status).toBe('up');
  });

  it('use the shared log when the ACLs name each topic', async () => {
    const topics = ['legacy.jobs', 'legacy.jobs.workers.dead'].map((name) =>
      acl('legacy', 'topic', name, { patternType: 'literal' }),
    );
    await changeAcls('create', [
      ...topics,
      acl('legacy', 'topic', 'legacy.jobs.', { operation: 'describe' }),
      acl('legacy', 'group', 'legacy.jobs.workers'),
      acl('*', 'topic', SHARED),
      acl('*', 'group', SHARED),
    ]);
    const { bus, jobs, seen } = await startWorker('legacy', 'jobs');
    await bus.enqueue(jobs, 1, { delayMs: 100 });
    await until('the job has run', () => seen.has(1), WAIT_MS);
    expect(bus.health().status).toBe('up');
  });
}
