import { serviceOfSchedules } from '@trunkline/bus/internal';
import { type Admin, KafkaError, hasJobStore } from '@trunkline/kafka-client';
import { type Deletion, JobTopics, TopicReaders } from '@trunkline/engine-kafka';
import { asError, baseOf, hasRole, silentLogger, workersGroup } from '@trunkline/kernel';
import { nodeRandom } from '@trunkline/platform';
import { CliError } from '../core/errors.js';
import { failIfUnknown, inspect } from '../core/inspection.js';
import { sum } from '../core/lag.js';
import type { Session } from '../core/session.js';
import { keepOffsets } from '../groups/checkpoints.js';
import { purge as cancelTracked } from '../jobs/jobs.js';
import { isTracked } from '../jobs/tracked.js';
import { requireTopic } from '../records/require-topic.js';
import { announcedSchedules } from './announced.js';
import { channelExists, channelsOf } from './channels.js';
import { findSchedule, purgeSchedule } from './purge-schedule.js';
import { findStored } from './stored.js';

export async function purge(session: Session, name: string): Promise<void> {
  const service = serviceOfSchedules(name);
  if (service !== undefined)
    throw new CliError(`${name} is a schedule queue; purge one schedule as ${service}.NAME.schedule`);
  if (hasRole(name, 'schedule')) {
    if ((await announcedSchedules(session)).has(name)) {
      const advice = 'deploy its removal first; a process that has crashed counts for about a minute';
      throw new CliError(`${name} is a schedule that a live process runs; ${advice}`);
    }
    const schedule = await findSchedule(session, name);
    if (schedule !== undefined) return await purgeSchedule(session, name, schedule);
    if (!(await channelExists(session, name)))
      throw new CliError(`the schedule ${name} has no runs; "trunkline schedules" lists those that do`);
  }
  await requireTopic(session, name);
  if ((await isTracked(session, name)) === true) return await cancelTracked(session, name);
  const redis = await session.redis();
  const group = workersGroup(name);
  const confirm = (): Promise<void> => session.confirm(`discard the waiting and retrying jobs of ${name}`);
  const stored = await findStored(session, name);
  let discarded: number;
  if (stored !== undefined) {
    await confirm();
    discarded = await stored.purge({ states: ['waiting', 'retrying'] });
  } else if (redis === undefined) {
    const admin = await session.admin();
    const type = await workerGroupType(admin, name, group);
    const channels = await channelsOf(session, name);
    await confirm();
    discarded = await purgeTopics(session, channels, group, type);
  } else {
    await requireRedisQueue(session, name);
    await confirm();
    discarded = await redis.purge(await channelsOf(session, name), group);
  }
  session.print.result({ queue: name, discarded }, () => `discarded ${discarded} ${discarded === 1 ? 'job' : 'jobs'}`);
  session.print.note('delayed jobs are kept, because the queue is not tracked');
}

/** A high-priority channel is stored like a queue. */
async function requireRedisQueue(session: Session, name: string): Promise<void> {
  const base = baseOf(name, 'high');
  const found = await (await session.redis())!.overview([name, base]);
  if (!found.some(({ channel, isWork }) => channel === name && isWork)) throw new CliError(`${name} is not a queue`);
  const hasBase = found.some(({ channel, isWork }) => channel !== name && isWork);
  if (hasBase && (await channelsOf(session, base)).includes(name))
    throw new CliError(`${name} holds the high-priority jobs of ${base}; purge that queue instead`);
}

/** Only its worker group distinguishes a queue from a topic, whose subscribers must not lose events. */
async function workerGroupType(admin: Admin, name: string, group: string): Promise<string | undefined> {
  const found = (await admin.groups.list()).find(({ groupId }) => groupId === group);
  if (found !== undefined) return found.type;
  throw new CliError(`${name} is not a queue, or has never had a worker; "trunkline topics delete" removes any topic`);
}

/** Resolves with the number of jobs that were unfinished. */
async function purgeTopics(
  session: Session,
  topics: readonly string[],
  groupId: string,
  type: string | undefined,
): Promise<number> {
  const admin = await session.admin();
  const { state } = await inspect(session, { channels: topics, groups: [groupId] });
  const group = state.groups.get(groupId)!;
  const targets = [...state.topics.values()].flatMap(({ name: topic, partitions }) =>
    partitions.map(({ partition, start, end }) => {
      if (start === undefined || end === undefined)
        throw new CliError(`${topic}/${partition} has no leader; nothing was purged`);
      const { lag = Infinity } =
        group.partitions.find((each) => each.topic === topic && each.partition === partition) ?? {};
      return { topic, partition, offset: end, before: end, count: Math.min(lag, end - start) };
    }),
  );
  if (group.lag === undefined) failIfUnknown([group.error]);
  if (type === 'share') await requireNoReaders(admin, groupId, targets, 'nothing was purged');
  try {
    // A share group can be reset only without members, but it follows the start of the log at any time.
    if (type === 'share') (await admin.topics.deleteRecords(targets)).check();
    else (await admin.groups.alterOffsets(groupId, targets)).check();
  } catch (reason) {
    if (!(reason instanceof KafkaError && reason.is('UNKNOWN_MEMBER_ID', 'NON_EMPTY_GROUP'))) throw reason;
    throw new CliError(`cannot purge group ${groupId}: its workers own partitions; stop them, then try again`);
  }
  if (type !== 'share' && !(await hasJobStore((await session.client()).cluster))) {
    await keepOffsets(session, groupId, topics);
    await deleteSkipped(admin, groupId, topics, targets);
  }
  return sum(targets.map(({ count }) => count));
}

/** On Apache Kafka, the purged jobs would stay in their topic until a worker starts. */
async function deleteSkipped(
  admin: Admin,
  groupId: string,
  topics: readonly string[],
  ends: readonly Deletion[],
): Promise<void> {
  const jobTopics = new JobTopics(admin, silentLogger);
  const own = await jobTopics.withoutRetention(await jobTopics.withoutSubscribers(topics));
  const wanted = ends.filter(({ topic }) => own.includes(topic));
  const outcome = 'the jobs are skipped but not deleted';
  if (wanted.length > 0) await requireNoReaders(admin, groupId, wanted, outcome);
  const [failure] = (await admin.topics.deleteRecords(wanted)).failures;
  if (failure !== undefined) throw new CliError(`${outcome}: ${failure[1].message}`);
}

/** Fails with `outcome` unless every other group is known to have read the records that a purge would delete. */
async function requireNoReaders(
  admin: Admin,
  groupId: string,
  ends: readonly Deletion[],
  outcome: string,
): Promise<void> {
  const { behind } = await new TopicReaders(admin, nodeRandom).limit(groupId, ends).catch((reason: unknown) => {
    throw new CliError(`${outcome}: ${asError(reason).message}`);
  });
  if (behind.length > 0)
    throw new CliError(`${outcome}: these groups have not read the jobs yet: ${behind.join(', ')}`);
}
