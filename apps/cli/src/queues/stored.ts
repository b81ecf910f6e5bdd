import type { EngineQueue } from '@trunkline/bus/engine';
import { type DeclaredSchedule, schedulesIn, serviceOfSchedules } from '@trunkline/bus/internal';
import { hasJobStore, jobStoreTopics } from '@trunkline/kafka-client';
import { baseOf, hasRole, parseChannel } from '@trunkline/kernel';
import { CliError } from '../core/errors.js';
import type { Session } from '../core/session.js';
import { requireTopic } from '../records/require-topic.js';

/** Queues of the job store by channel. */
export type StoredQueues = ReadonlyMap<string, EngineQueue>;

/** Undefined unless the job store owns this channel. */
export async function findStored(session: Session, channel: string): Promise<EngineQueue | undefined> {
  return (await storedQueues(session, (name) => name === channel)).get(channel);
}

/** Throws CliError unless `name` is a queue of the job store. */
export async function requireStored(session: Session, name: string, feature: string): Promise<EngineQueue> {
  if (holdsSchedules(name)) throw new CliError(`${name} is a schedule, not a queue`);
  const stored = await findStored(session, name);
  if (stored !== undefined) return stored;
  await requireTopic(session, name);
  const cases =
    'it is on Apache Kafka, its workers own partitions, or it needs "trunkline queues migrate --to job-store"';
  throw new CliError(`${feature} needs a queue of the job store, and ${name} is not one: ${cases} (UNSUPPORTED)`);
}

/** The channels of the job store that `isWanted` accepts, including those that hold schedules. */
export async function storedQueues(
  session: Session,
  isWanted: (channel: string) => boolean = () => true,
): Promise<StoredQueues> {
  const names = await candidates(session, isWanted);
  if (names.length === 0) return new Map();
  const { jobs } = (await session.engine()).capabilities;
  const found = await Promise.all(names.toSorted().map(async (name) => [name, await jobs?.find(name)] as const));
  return new Map(found.flatMap(([name, stored]) => (stored === undefined ? [] : [[name, stored]])));
}

/** Only the store has to be asked about these, which on a cluster needs their leaders. */
async function candidates(session: Session, isWanted: (channel: string) => boolean): Promise<readonly string[]> {
  const redis = await session.redis();
  if (redis !== undefined) {
    const channels = await redis.capabilities.listChannels();
    return channels.filter(({ channel, isWork }) => isWork === true && isWanted(channel)).map(({ channel }) => channel);
  }
  if (!(await hasJobStore((await session.client()).cluster))) return [];
  const admin = await session.admin();
  const names = (await admin.topics.list()).map(({ name }) => name).filter(isWanted);
  return [...(await jobStoreTopics(admin, names, { orUnknown: true }))];
}

/** The schedules in the job store, by the name of the channel that each has on the log-based store. */
export async function declaredSchedules(
  session: Session,
  announced?: ReadonlyMap<string, number>,
): Promise<ReadonlyMap<string, DeclaredSchedule>> {
  const queues = await storedQueues(session, (channel) => serviceOfSchedules(channel) !== undefined);
  const schedules = [...queues].map(([channel, stored]) =>
    schedulesIn(stored, channel, (name) => announced?.get(name) ?? 0),
  );
  return new Map((await Promise.all(schedules)).flat());
}

/** Whether a channel holds the ticks of one schedule, or of all schedules of a service. */
export function holdsSchedules(channel: string): boolean {
  return hasRole(channel, 'schedule', 'schedules');
}

/** Whether the channel served one of `queues` before that was moved into the job store. */
export function isLeftover(channel: string, queues: { has(name: string): boolean }): boolean {
  const base = hasRole(channel, 'delays', 'jobs', 'snapshots') ? parseChannel(channel).base : channel;
  return (base !== channel && queues.has(base)) || (hasRole(base, 'high') && queues.has(baseOf(base, 'high')));
}
