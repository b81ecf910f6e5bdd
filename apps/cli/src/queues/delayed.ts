import {
  COUNTED_DELAYS_MAX,
  type DelayedJobs,
  type DelayedMessage,
  type PendingDelays,
  countDelayed,
  delayedMessage,
} from '@trunkline/bus/internal';
import { forwardersGroup, isDelayLog } from '@trunkline/kernel';
import { listOffsets, sum } from '../core/lag.js';
import type { Session } from '../core/session.js';
import { readRecords } from '../records/read.js';
import { type StoredQueues, isLeftover } from './stored.js';

/** Counts the delayed messages of the log-based store by destination topic. Returns undefined if there are too many. */
export async function delayedByTopic(
  session: Session,
  stored: StoredQueues,
): Promise<ReadonlyMap<string, DelayedJobs> | undefined> {
  const admin = await session.admin();
  const logs = (await admin.topics.list())
    .map(({ name }) => name)
    .filter((name) => isDelayLog(name) && !isLeftover(name, stored));
  const pending = await Promise.all(logs.map((log) => pendingIn(session, log)));
  return pending.every((each) => each !== undefined) ? countDelayed(pending, Date.now()) : undefined;
}

async function pendingIn(session: Session, log: string): Promise<PendingDelays | undefined> {
  const groupId = forwardersGroup(log);
  const [client, admin] = await Promise.all([session.client(), session.admin()]);
  const topic = (await admin.topics.describe([log])).get(log);
  if (topic?.ok !== true) return { messages: [], hasForwarders: false };
  const topicPartitions = topic.value.partitions.map(({ partition }) => ({ topic: log, partition }));
  const [oldest, ends, offsets, group] = await Promise.all([
    listOffsets(admin, topicPartitions, 'earliest'),
    listOffsets(admin, topicPartitions),
    admin.groups.listOffsets([{ groupId }]),
    admin.groups.describe([groupId]),
  ]);
  const committed = offsets.get(groupId);
  const startOffsets = new Map(oldest);
  for (const [{ partition }, at] of committed?.ok === true ? committed.value : []) {
    if (at.ok && at.value !== undefined) startOffsets.set(`${log}/${partition}`, at.value.offset);
  }
  const records = sum([...ends].map(([topicPartition, end]) => end - (startOffsets.get(topicPartition) ?? 0)));
  if (records > COUNTED_DELAYS_MAX) return undefined;
  const messages: DelayedMessage[] = [];
  const range = { startOffsets, ends, idleTimeoutMs: session.timeoutMs, signal: session.signal };
  for await (const { headers } of readRecords(client, topicPartitions, range)) {
    const message = delayedMessage(
      new Map(headers.flatMap(({ key, value }) => (value === null ? [] : [[key, value]]))),
    );
    if (message !== undefined) messages.push(message);
  }
  return { messages, hasForwarders: (group.get(groupId)?.value?.members.length ?? 0) > 0 };
}
