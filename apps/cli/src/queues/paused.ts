import { type Bus, type HandlerGroup, bytes, queue } from '@trunkline/bus';
import { baseOf, channelFor, hasRole, shellCommand, sleep } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';
import { ControlledGroups, type DeclaredSchedule, serviceOfSchedules } from '@trunkline/bus/internal';
import { CliError, UsageError } from '../core/errors.js';
import { listOffsets } from '../core/lag.js';
import type { Session } from '../core/session.js';
import { readRecords } from '../records/read.js';
import { requireTopic } from '../records/require-topic.js';
import { declaredSchedules } from './stored.js';

const POLL_MS = 250;

export async function pause(session: Session, name: string): Promise<void> {
  await (await workersOf(session, name)).pause();
  session.print.note(
    `paused ${name}: workers start no new jobs until you run "${shellCommand`trunkline queues resume ${name}`}"`,
  );
}

export async function resume(session: Session, name: string): Promise<void> {
  await (await workersOf(session, name)).resume();
  session.print.note(`resumed ${name}`);
}

export async function drain(session: Session, name: string): Promise<void> {
  const workers = await workersOf(session, name);
  const schedule = await storedSchedule(session, name);
  if (schedule === undefined) await workers.drain({ timeoutMs: session.timeoutMs });
  else await workers.pause().then(() => runFinished(session, name, schedule));
  session.print.note(`drained ${name}: the queue is paused and no jobs are running`);
}

/** The store counts only the workers of all schedules together, so it cannot say how many must report to a drain. */
async function runFinished(session: Session, name: string, { stored, summary }: DeclaredSchedule): Promise<void> {
  const kind = summary.name;
  const untilMs = nodeClock.monotonicMs() + session.timeoutMs;
  do {
    await sleep(nodeClock, POLL_MS); // The first delay lets the pause reach the workers.
    if ((await stored.list({ order: 'oldest', state: 'running', kind, limit: 1 })).jobs.length === 0) return;
  } while (nodeClock.monotonicMs() < untilMs);
  throw new CliError(`a run of ${name} did not finish within ${session.timeoutMs} ms; the schedule stays paused`);
}

async function storedSchedule(session: Session, name: string): Promise<DeclaredSchedule | undefined> {
  return hasRole(name, 'schedule') ? (await declaredSchedules(session)).get(name) : undefined;
}

export async function workersOf(session: Session, name: string): Promise<HandlerGroup> {
  const service = serviceOfSchedules(name);
  if (service !== undefined)
    throw new CliError(`${name} holds all schedules of ${service}; name one of them as ${service}.NAME.schedule`);
  if ((await storedSchedule(session, name)) === undefined) await requireTopic(session, name);
  await checkPrefix(session);
  return (await session.bus()).group(queue(name, bytes()));
}

/** Workers do not see a pause that is written under another prefix than theirs. */
export async function checkPrefix(session: Session): Promise<void> {
  if ((await session.brokersOnly()) === undefined && (await session.redis()) !== undefined) return;
  const given = session.options.sharedTopicPrefix;
  const names = (await (await session.admin()).topics.list()).map(({ name }) => name);
  const prefixes = names.filter((name) => hasRole(name, 'pauses')).map((name) => baseOf(name, 'pauses'));
  const advice = `the services of this cluster use the prefixes ${prefixes.map((each) => `"${each}"`).join(', ')}; pass the workers' one with --shared-topic-prefix`;
  if (prefixes.length > 0 && !prefixes.includes(given ?? '')) throw new UsageError(advice);
  if (prefixes.length > 1 && given === undefined) session.print.note(`warning: assuming no prefix, but ${advice}`);
}

/**
 * Returns the worker groups of these queues that are paused in every process. Used for Redis, where only the bus knows.
 */
export async function pausedWorkerGroups(bus: Bus, queues: readonly string[]): Promise<ReadonlySet<string>> {
  const groups = queues.map((name) => bus.group(queue(name, bytes())));
  const pausedNames = await Promise.all(groups.map(async (group) => ((await group.isPaused()) ? [group.name] : [])));
  return new Set(pausedNames.flat());
}

/** Returns the groups of a Kafka-protocol cluster that are paused in every process. */
export async function pausedGroups(session: Session): Promise<ReadonlySet<string>> {
  const [client, admin] = await Promise.all([session.client(), session.admin()]);
  const name = channelFor(session.options.sharedTopicPrefix ?? '', 'pauses');
  const topic = (await admin.topics.describe([name])).get(name);
  if (topic?.ok !== true) return new Set(); // No group has ever been paused.
  const topicPartitions = topic.value.partitions.map(({ partition }) => ({ topic: name, partition }));
  const [startOffsets, ends] = await Promise.all([
    listOffsets(admin, topicPartitions, 'earliest'),
    listOffsets(admin, topicPartitions),
  ]);
  const range = { startOffsets, ends, idleTimeoutMs: session.timeoutMs, signal: session.signal };
  const groups = new ControlledGroups();
  for await (const record of readRecords(client, topicPartitions, range)) groups.add(record);
  return groups.paused;
}
