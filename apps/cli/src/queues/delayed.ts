import { delayedMessage } from '@trunkline/bus/internal';
import type { FetchedRecord } from '@trunkline/client';
import { forwardersGroup, isDelayLog } from '@trunkline/kernel';
import { listOffsets, sum } from '../core/lag.js';
import type { Session } from '../core/session.js';
import { readRecords } from '../records/read.js';
import { type StoredQueues, isLeftover } from './stored.js';

/** A delay log with more pending records is not read, because that would take too long. */
const MAX_RECORDS_TO_READ = 20_000;

export interface Delayed {
  readonly count: number;
  /** The earliest due time, as a Unix timestamp in milliseconds. */
  readonly nextMs: number;
}

/** Counts the delayed messages of the log-based store by destination topic. Returns undefined if there are too many. */
export async function delayedByTopic(
  session: Session,
  stored: StoredQueues,
): Promise<ReadonlyMap<string, Delayed> | undefined> {
  const admin = await session.admin();
  const logs = (await admin.topics.list())
    .map(({ name }) => name)
    .filter((name) => isDelayLog(name) && !isLeftover(name, stored));
  const total = new Map<string, Delayed>();
  for (const counted of await Promise.all(logs.map((log) => delayedIn(session, log)))) {
    if (counted === undefined) return undefined;
    for (const [topic, { count, nextMs }] of counted) {
      const known = total.get(topic) ?? { count: 0, nextMs: Infinity };
      total.set(topic, { count: known.count + count, nextMs: Math.min(known.nextMs, nextMs) });
    }
  }
  return total;
}

async function delayedIn(session: Session, log: string): Promise<ReadonlyMap<string, Delayed> | undefined> {
  const groupId = forwardersGroup(log);
  const [client, admin] = await Promise.all([session.client(), session.admin()]);
  const topic = (await admin.topics.describe([log])).get(log);
  if (topic?.ok !== true) return new Map();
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
  if (
    sum([...ends].map(([topicPartition, end]) => end - (startOffsets.get(topicPartition) ?? 0))) > MAX_RECORDS_TO_READ
  )
    return undefined;
  const delayGroup = group.get(groupId);
  const hasConsumers = delayGroup?.ok === true && delayGroup.value.members.length > 0;
  const records: FetchedRecord[] = [];
  const range = { startOffsets, ends, idleTimeoutMs: session.timeoutMs, signal: session.signal };
  for await (const record of readRecords(client, topicPartitions, range)) records.push(record);
  return countDelayed(records, hasConsumers ? Date.now() : 0);
}

/**
 * Counts the records whose ready time is `readyMs` or later. The log's consumers have already forwarded earlier ones.
 */
export function countDelayed(
  records: readonly Pick<FetchedRecord, 'headers'>[],
  readyMs: number,
): ReadonlyMap<string, Delayed> {
  const counted = new Map<string, Delayed>();
  for (const { headers } of records) {
    const message = delayedMessage(
      new Map(headers.flatMap(({ key, value }) => (value === null ? [] : [[key, value]]))),
    );
    if (message === undefined || message.readyAtMs < readyMs) continue;
    const { channel: topic, dueAtMs: dueMs } = message;
    const { count, nextMs } = counted.get(topic) ?? { count: 0, nextMs: Infinity };
    counted.set(topic, { count: count + 1, nextMs: Math.min(nextMs, dueMs) });
  }
  return counted;
}
