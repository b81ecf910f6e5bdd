import type { Admin, ConfigEntry } from '@trunkline/kafka-client';
import { UsageError } from '../core/errors.js';
import { listOffsets, sum } from '../core/lag.js';
import type { Session } from '../core/session.js';
import { busTopics } from '@trunkline/bus/internal';
import { storedQueues } from '../queues/stored.js';
import {
  type DescribedTopic,
  type ListedTopic,
  listedTopics,
  overriddenSettings,
  formatTopic,
  topicsTable,
} from './format.js';

export interface ListOptions {
  readonly internal?: boolean;
  readonly hideBus?: boolean;
}

export async function list(session: Session, { internal = false, hideBus }: ListOptions): Promise<void> {
  const { print } = session;
  const admin = await session.admin();
  const all = await admin.topics.list({ includeInternal: internal });
  // Scripts get every topic unless they ask otherwise.
  const hides = hideBus ?? (print.isTerminal && !print.isJson && !internal);
  const hidden = hides
    ? await findBusTopics(
        admin,
        all.map(({ name }) => name),
      )
    : new Set<string>();
  const found = all.filter(({ name }) => !hidden.has(name));
  const topicPartitions = found.flatMap(({ name, partitions }) =>
    Array.from({ length: partitions }, (_, partition) => ({ topic: name, partition })),
  );
  const [startOffsets, ends] = await Promise.all([
    listOffsets(admin, topicPartitions, 'earliest'),
    listOffsets(admin, topicPartitions),
  ]);
  const listed = await withJobCounts(session, listedTopics(found, startOffsets, ends));
  print.result(listed, () => topicsTable(listed));
  if (hidden.size > 0 && hideBus === undefined) print.note(`hidden bus topics: ${hidden.size}; --internal shows them`);
}

/** The job store's own records take offsets too, so a queue shows the jobs that the store holds. */
async function withJobCounts(session: Session, topics: readonly ListedTopic[]): Promise<readonly ListedTopic[]> {
  const written = new Set(topics.filter(({ messages = 0 }) => messages > 0).map(({ topic }) => topic));
  const queues = await storedQueues(session, (name) => written.has(name));
  return await Promise.all(
    topics.map(async (listed) => {
      const stored = queues.get(listed.topic);
      if (stored === undefined) return listed;
      const messages = await stored.stats().then(
        ({ counts }) => sum(Object.values(counts)),
        () => undefined,
      );
      return { ...listed, messages };
    }),
  );
}

async function findBusTopics(admin: Admin, topics: readonly string[]): Promise<ReadonlySet<string>> {
  // Without permission to list groups, schedule topics stay visible.
  const groups = await admin.groups.list().catch(() => []);
  return busTopics(
    topics,
    groups.map(({ groupId }) => groupId),
  );
}

export async function describe(session: Session, name: string): Promise<void> {
  const { topics, configs, offsets } = await session.admin();
  const { topicId, partitions } = (await topics.describe([name])).value(name);
  const topicPartitions = partitions.map(({ partition }) => ({ topic: name, partition }));
  const resource = { type: 'topic', name } as const;
  const [startOffsets, ends, entries] = await Promise.all([
    listOffsets({ offsets }, topicPartitions, 'earliest'),
    listOffsets({ offsets }, topicPartitions),
    configs.describe([resource]),
  ]);
  const settings: ReadonlyMap<string, ConfigEntry> = entries.value(resource);
  const described: DescribedTopic = {
    topic: name,
    topicId,
    partitions: partitions.map((partition) => {
      const partitionKey = `${name}/${partition.partition}`;
      return { ...partition, begin: startOffsets.get(partitionKey), end: ends.get(partitionKey) };
    }),
    settings: overriddenSettings(settings),
  };
  session.print.result(described, () => formatTopic(described, session.print.isColored));
}

export interface CreateOptions {
  readonly partitions?: number;
  readonly replicas?: number;
  readonly set?: Readonly<Record<string, string>>;
}

export async function create(session: Session, name: string, options: CreateOptions): Promise<void> {
  const { topics } = await session.admin();
  const { partitions, replicas, set = {} } = options;
  const newTopic = {
    name,
    configs: set,
    ...(partitions !== undefined && { partitions }),
    ...(replicas !== undefined && { replicationFactor: replicas }),
  };
  const created = (await topics.create([newTopic])).value(name);
  const summary = { topic: name, partitions: created.partitions, replicas: created.replicationFactor };
  session.print.result(
    summary,
    () => `created topic ${name}${summary.partitions ? `, partitions: ${summary.partitions}` : ''}`,
  );
}

export interface AlterOptions {
  readonly partitions?: number;
  readonly set?: Readonly<Record<string, string>>;
  readonly unset?: readonly string[];
}

export async function alter(session: Session, name: string, options: AlterOptions): Promise<void> {
  const { partitions: total, set = {}, unset = [] } = options;
  const hasSettings = Object.keys(set).length + unset.length > 0;
  if (total === undefined && !hasSettings)
    throw new UsageError('nothing to change; pass --partitions, --set or --unset');
  const { topics, configs } = await session.admin();
  if (total !== undefined) {
    await session.confirm(
      `permanently increase ${name} to ${total} partitions, which changes the partition of some keys`,
    );
  }
  if (hasSettings) (await configs.alter([{ type: 'topic', name, set, remove: unset }])).check();
  if (total !== undefined) (await topics.createPartitions([{ topic: name, total }])).check();
  session.print.result({ topic: name, partitions: total, set, unset }, () => `altered topic ${name}`);
}

export async function remove(session: Session, names: readonly string[]): Promise<void> {
  const { topics } = await session.admin();
  (await topics.describe(names)).check(); // Nothing is deleted if any topic does not exist.
  await session.confirm(`delete ${names.join(', ')} and all stored messages`);
  (await topics.delete(names)).check();
  session.print.result({ deleted: names }, () => `deleted: ${names.join(', ')}`);
}
