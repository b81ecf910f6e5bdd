import type { Admin, ConfigEntry } from '@trunkline/client';
import { UsageFault } from '../core/fault.js';
import { endsOf } from '../core/lag.js';
import type { Session } from '../core/session.js';
import { busTopics } from './bus-topics.js';
import { type DescribedTopic, listedTopics, ownSettings, topicText, topicsTable } from './show.js';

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
  const places = found.flatMap(({ name, partitions }) =>
    Array.from({ length: partitions }, (_, partition) => ({ topic: name, partition })),
  );
  const [begins, ends] = await Promise.all([endsOf(admin, places, 'earliest'), endsOf(admin, places)]);
  const listed = listedTopics(found, begins, ends);
  print.result(listed, () => topicsTable(listed));
  if (hidden.size > 0 && hideBus === undefined)
    print.note(`topics of the bus hidden: ${hidden.size}; --internal shows them`);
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
  const places = partitions.map(({ partition }) => ({ topic: name, partition }));
  const resource = { type: 'topic', name } as const;
  const [begins, ends, entries] = await Promise.all([
    endsOf({ offsets }, places, 'earliest'),
    endsOf({ offsets }, places),
    configs.describe([resource]),
  ]);
  const settings: ReadonlyMap<string, ConfigEntry> = entries.value(resource);
  const described: DescribedTopic = {
    topic: name,
    topicId,
    partitions: partitions.map((partition) => {
      const place = `${name}/${partition.partition}`;
      return { ...partition, begin: begins.get(place), end: ends.get(place) };
    }),
    settings: ownSettings(settings),
  };
  session.print.result(described, () => topicText(described, session.print.isColored));
}

export interface CreateOptions {
  readonly partitions?: number;
  readonly replicas?: number;
  readonly set?: Readonly<Record<string, string>>;
}

export async function create(session: Session, name: string, options: CreateOptions): Promise<void> {
  const { topics } = await session.admin();
  const { partitions, replicas, set = {} } = options;
  const wanted = {
    name,
    configs: set,
    ...(partitions !== undefined && { partitions }),
    ...(replicas !== undefined && { replicationFactor: replicas }),
  };
  const made = (await topics.create([wanted])).value(name);
  const said = { topic: name, partitions: made.partitions, replicas: made.replicationFactor };
  session.print.result(said, () => `${name} is made${said.partitions ? `, partitions: ${said.partitions}` : ''}`);
}

export interface AlterOptions {
  readonly partitions?: number;
  readonly set?: Readonly<Record<string, string>>;
  readonly unset?: readonly string[];
}

export async function alter(session: Session, name: string, options: AlterOptions): Promise<void> {
  const { partitions: total, set = {}, unset = [] } = options;
  const hasSettings = Object.keys(set).length + unset.length > 0;
  if (total === undefined && !hasSettings) throw new UsageFault('say what to change: --partitions, --set or --unset');
  const { topics, configs } = await session.admin();
  if (total !== undefined) {
    await session.confirm(`give ${name} ${total} partitions for good, and messages of some keys another partition`);
  }
  if (hasSettings) (await configs.alter([{ type: 'topic', name, set, remove: unset }])).check();
  if (total !== undefined) (await topics.createPartitions([{ topic: name, total }])).check();
  session.print.result({ topic: name, partitions: total, set, unset }, () => `${name} is changed`);
}

export async function remove(session: Session, names: readonly string[]): Promise<void> {
  const { topics } = await session.admin();
  (await topics.describe(names)).check(); // Nothing is deleted when a name is wrong.
  await session.confirm(`delete ${names.join(', ')} with all that is in there`);
  (await topics.delete(names)).check();
  session.print.result({ deleted: names }, () => `deleted: ${names.join(', ')}`);
}
