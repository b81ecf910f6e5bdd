import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll } from '@jest/globals';
import { Bus, type Queue, combined } from '@trunkline/bus';
import type { BusEngine } from '@trunkline/bus/engine';
import { KafkaEngine, type KafkaOptions } from '@trunkline/engine-kafka';
import type { Clock } from '@trunkline/kernel';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { startApacheKafka, until } from '@trunkline/test-support';
import { TestCli } from '../../../../apps/cli/src/in-process.js';
import { freePortPair } from '../../../conformance/client/brokers.js';
import { SecuredCluster, WAIT_MS } from '../permissions/secured-cluster.js';

export const DAY_MS = 86_400_000;
export const WEEK = String(7 * DAY_MS);
const USERS = ['admin', 'delete', 'alter_configs', 'describe', 'planned', 'expiring', 'blind', 'least'];
const PROPERTIES = {
  'listener.security.protocol.map': 'CONTROLLER:PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT',
  'inter.broker.listener.name': 'PLAINTEXT',
  'sasl.enabled.mechanisms': 'PLAIN',
  'sasl.mechanism.inter.broker.protocol': 'PLAIN',
  'listener.name.plaintext.plain.sasl.jaas.config':
    'org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="pw" ' +
    `${USERS.map((user) => `user_${user}="pw"`).join(' ')};`,
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:admin;User:ANONYMOUS',
  'share.coordinator.state.topic.num.partitions': '1',
  'log.initial.task.delay.ms': '3600000',
};

export let cluster: SecuredCluster;
export const warnings: string[] = [];
const buses: Bus[] = [];

/** Starts Apache Kafka with ACLs for the tests of the enclosing block, and closes their buses after each. */
export function useApacheKafka(): void {
  beforeAll(async () => {
    const server = await startApacheKafka({ port: await freePortPair(), properties: PROPERTIES });
    cluster = new SecuredCluster(server, 'kafka');
    await cluster.operator.start();
  }, 180_000);
  afterEach(async () => {
    await Promise.all(buses.splice(0).map((bus) => bus.close()));
    warnings.length = 0;
  });
  afterAll(() => cluster?.close());
}

export function createBus({
  user = 'admin',
  clock = nodeClock,
  rest,
  prefix,
  ...options
}: Partial<KafkaOptions> & { user?: string; clock?: Clock; rest?: BusEngine; prefix?: string } = {}) {
  const sasl = { mechanism: 'PLAIN', username: user, password: 'pw' } as const;
  const brokers = [cluster.server.bootstrap];
  const engine = new KafkaEngine({ brokers, sasl, partitions: 1, connectTimeoutMs: WAIT_MS, ...options }, { clock });
  const record = (text: string) => void warnings.push(text);
  const logger = { debug: () => {}, info: () => {}, warn: record, error: record };
  const bus = new Bus({
    service: 'shop',
    engine: rest === undefined ? engine : combined({ topics: engine, rest }),
    logger,
    clock: nodeClock,
    random: nodeRandom,
    announcements: false,
    ...(prefix !== undefined && { sharedTopicPrefix: prefix }),
  });
  buses.push(bus);
  return bus;
}

export const upTo = (count: number, first = 0) => Array.from({ length: count }, (_, index) => first + index);
export const sorted = (numbers: number[]) => numbers.toSorted((left, right) => left - right);

export async function started(options?: Parameters<typeof createBus>[0]) {
  const bus = createBus(options);
  await bus.start();
  return bus;
}

export async function startWorker(
  jobs: Queue<number>,
  options?: Parameters<typeof createBus>[0],
  order: 'key' | 'none' = 'key',
) {
  const bus = createBus(options);
  const seen: number[] = [];
  const handler = bus.work(jobs, (job) => void seen.push(job), { order });
  await bus.start();
  const ran = (count: number) => until(`${count} jobs have run`, () => seen.length >= count, WAIT_MS);
  return { bus, handler, seen, ran };
}

/** Runs a command of the CLI, and confirms it. */
export async function trunkline(command: string, user = 'admin') {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'trunkline-login-'));
  const login = join(folder.path, 'client.properties');
  writeFileSync(
    login,
    `security.protocol=SASL_PLAINTEXT\nsasl.mechanisms=PLAIN\nsasl.username=${user}\nsasl.password=pw`,
  );
  const args = [...command.split(' '), '--yes', '--command-config', login];
  return await new TestCli(() => cluster.server.bootstrap).run(args);
}

export async function retentionOf(name: string) {
  const resource = { type: 'topic', name } as const;
  const configs = await until(
    `${name} is known`,
    async () => (await cluster.admin.configs.describe([resource])).get(resource)?.value,
  );
  return [configs.get('retention.ms')?.value, configs.get('retention.bytes')?.value].join(' ');
}

export const hasRetention = (name: string, expected: string) =>
  until(`${name} has the retention ${expected}`, async () => (await retentionOf(name)) === expected);

export async function storedIn(name: string) {
  const ranges = await cluster.operator.capabilities.admin.offsetRanges(name);
  return ranges.reduce((sum, { start, end }) => sum + end - start, 0);
}

export async function createTopic(name: string, configs: Record<string, string> = {}, partitions = 1) {
  (await cluster.admin.topics.create([{ name, partitions, configs }])).check();
  await retentionOf(name);
}

/** To the workers, this is the same as the end of `offsets.retention.minutes`. */
export const expireOffsets = async (...groups: string[]) => void (await cluster.admin.groups.delete(groups)).check();

/** An engine's clock whose minutely deletions of finished jobs run only when `nextMinute` is called. */
export function deletionClock() {
  const due = new Set<() => void>();
  const clock: Clock = {
    nowMs: () => nodeClock.nowMs(),
    monotonicMs: () => nodeClock.monotonicMs(),
    after(delayMs, run) {
      if (delayMs !== 60_000) return nodeClock.after(delayMs, run);
      due.add(run);
      return { cancel: () => void due.delete(run) };
    },
  };
  /** Returns whether a deletion was due. */
  const nextMinute = () => {
    const wasDue = due.size > 0;
    for (const run of due) if (due.delete(run)) run();
    return wasDue;
  };
  return { clock, nextMinute };
}
