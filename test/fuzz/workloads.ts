import { type KafkaClient, PUSH_CONNECTION } from '@trunkline/kafka-client';
import { sleep } from '@trunkline/kernel';
import type { Round } from './round.js';

/** Runs a call of the client. It returns undefined if the call fails in the documented way, and throws otherwise. */
export type Attempt = <T>(call: () => T | Promise<T>) => Promise<T | undefined>;
export type Workload = (client: KafkaClient, attempt: Attempt, round: Round) => Promise<void>;

const STEPS = 8;
const WAIT_MS = 300;
const PRODUCER = { deliveryTimeoutMs: 5_000, requestTimeoutMs: 2_000 };

async function repeat(step: (at: number) => Promise<unknown>): Promise<void> {
  for (let at = 0; at < STEPS; at++) await step(at);
}

const produce: Workload = async (client, attempt, round) => {
  const compression = round.pick(['none', 'none', 'gzip', 'snappy', 'lz4'] as const);
  const usesPush = round.chance(50);
  const producer = client.producer({ ...PRODUCER, compression, ...(usesPush && { connectionName: PUSH_CONNECTION }) });
  await repeat(async (at) => {
    await attempt(() => producer.sendAll(['a', 'b'].map((topic) => ({ topic, key: `key-${at % 3}`, value: 'value' }))));
    await sleep(client.cluster.ports.clock, WAIT_MS);
  });
  await attempt(() => producer.close());
};

const transact: Workload = async (client, attempt) => {
  const producer = client.producer({ ...PRODUCER, transactionalId: 't' });
  await attempt(() => producer.initTransactions());
  await repeat(() => attempt(() => producer.transaction(() => producer.send({ topic: 'a', value: 'value' }))));
  await attempt(() => producer.close());
};

const consume: Workload = async (client, attempt, round) => {
  const protocol = round.pick(['classic', 'consumer'] as const);
  const consumer = client.consumer({ push: round.chance(60) });
  await attempt(() => consumer.subscribe({ groupId: round.pick(['g', 'h']), topics: ['a', 'b'], protocol }));
  await repeat(async () => {
    await attempt(async () => (await consumer.poll(WAIT_MS)).map(({ value, headers }) => [value, headers]));
    await attempt(() => (round.chance(30) ? consumer.seekToBeginning() : consumer.commit()));
  });
  await attempt(() => consumer.close());
};

const share: Workload = async (client, attempt, round) => {
  const consumer = client.shareConsumer({ groupId: 'shared', acknowledgementMode: 'explicit' });
  consumer.subscribe(['a']);
  await repeat(async () => {
    for (const record of (await attempt(() => consumer.poll(3 * WAIT_MS))) ?? [])
      await attempt(() => consumer.acknowledge(record, round.pick(['accept', 'release', 'reject'])));
    await attempt(() => consumer.commit());
  });
  await attempt(() => consumer.close());
};

const administer: Workload = async (client, attempt, round) => {
  const admin = client.admin();
  const options = { timeoutMs: 3_000 };
  const calls: readonly (() => Promise<unknown>)[] = [
    () => admin.topics.list(options),
    () => admin.topics.describe(['a', 'b'], options),
    () => admin.topics.create([{ name: 'c' }], options),
    () => admin.topics.delete(['c'], options),
    () => admin.groups.list(options),
    () => admin.groups.describe(['g', 'h'], options),
    () => admin.groups.describe(['shared'], options),
    () => admin.configs.describe([{ type: 'topic', name: 'a' }], options),
    () => admin.transactions.list(options),
    () => admin.transactions.describe(['t'], options),
    () => admin.cluster.describe(options),
    () => admin.cluster.describeQuorum(options),
    () => admin.cluster.describeFeatures(options),
    () => admin.clientQuotas.describe({}, options),
  ];
  await repeat(() => Promise.all([attempt(round.pick(calls)), attempt(round.pick(calls))]));
  await attempt(() => admin.close());
};

/** Ordinary uses of the client. They run concurrently. */
export const WORKLOADS: readonly Workload[] = [produce, transact, consume, consume, share, administer];
