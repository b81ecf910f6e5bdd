import { type Bus, type HandlerGroup, bytes, queue } from '@trunkline/bus';
import { listOffsets } from '../core/lag.js';
import { textOf } from '../core/payload.js';
import type { Session } from '../core/session.js';
import { readRecords } from '../records/read.js';
import { requireTopic } from '../records/require-topic.js';

/** The topic in which the bus records paused groups. */
const PAUSES = 'trunkline.pauses';

export async function pause(session: Session, name: string): Promise<void> {
  await (await workersOf(session, name)).pause();
  session.print.note(`paused ${name}: workers start no new jobs until you run "trunkline queues resume ${name}"`);
}

export async function resume(session: Session, name: string): Promise<void> {
  await (await workersOf(session, name)).resume();
  session.print.note(`resumed ${name}`);
}

export async function drain(session: Session, name: string): Promise<void> {
  await (await workersOf(session, name)).drain({ timeoutMs: session.timeoutMs });
  session.print.note(`drained ${name}: the queue is paused and no jobs are running`);
}

async function workersOf(session: Session, name: string): Promise<HandlerGroup> {
  await requireTopic(session, name);
  return (await session.bus()).group(queue(name, bytes()));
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
  const topic = (await admin.topics.describe([PAUSES])).get(PAUSES);
  const paused = new Set<string>();
  if (topic?.ok !== true) return paused; // No group has ever been paused.
  const topicPartitions = topic.value.partitions.map(({ partition }) => ({ topic: PAUSES, partition }));
  const [startOffsets, ends] = await Promise.all([
    listOffsets(admin, topicPartitions, 'earliest'),
    listOffsets(admin, topicPartitions),
  ]);
  const range = { startOffsets, ends, idleTimeoutMs: session.timeoutMs, signal: session.signal };
  for await (const { key, value } of readRecords(client, topicPartitions, range)) {
    const group = key === null ? undefined : textOf(key);
    if (group === undefined) continue;
    if (value === null) paused.delete(group);
    else paused.add(group);
  }
  return paused;
}
