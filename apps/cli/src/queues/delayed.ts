import { HEADER } from '@trunkline/bus';
import type { FetchedRecord } from '@trunkline/client';
import { textOf } from '../core/payload.js';
import { endsOf, sum } from '../core/lag.js';
import type { Session } from '../core/session.js';
import { readRecords } from '../records/read.js';

/** The shared delay log, and those of single queues. */
const DELAY_LOG = /^trunkline\.delays$|\.tl-delays$/;
/** More is not read: it would no longer be quick. */
const READ_MAX = 20_000;

export interface Delayed {
  readonly count: number;
  /** When the first one is due, milliseconds since 1970. */
  readonly nextMs: number;
}

/** What is due later, by the topic it goes to; undefined: too many to be counted quickly. */
export async function delayedByTopic(session: Session): Promise<ReadonlyMap<string, Delayed> | undefined> {
  const admin = await session.admin();
  const logs = (await admin.topics.list()).map(({ name }) => name).filter((name) => DELAY_LOG.test(name));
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
  const groupId = `${log}.keepers`;
  const [client, admin] = await Promise.all([session.client(), session.admin()]);
  const topic = (await admin.topics.describe([log])).get(log);
  if (topic?.ok !== true) return new Map();
  const places = topic.value.partitions.map(({ partition }) => ({ topic: log, partition }));
  const [oldest, ends, offsets, group] = await Promise.all([
    endsOf(admin, places, 'earliest'),
    endsOf(admin, places),
    admin.groups.listOffsets([{ groupId }]),
    admin.groups.describe([groupId]),
  ]);
  const committed = offsets.get(groupId);
  const begins = new Map(oldest);
  for (const [{ partition }, at] of committed?.ok === true ? committed.value : []) {
    if (at.ok && at.value !== undefined) begins.set(`${log}/${partition}`, at.value.offset);
  }
  if (sum([...ends].map(([place, end]) => end - (begins.get(place) ?? 0))) > READ_MAX) return undefined;
  const keepers = group.get(groupId);
  const isKept = keepers?.ok === true && keepers.value.members.length > 0;
  const records: FetchedRecord[] = [];
  const range = { begins, ends, silenceMs: session.timeoutMs, signal: session.signal };
  for await (const record of readRecords(client, places, range)) records.push(record);
  return countDelayed(records, isKept ? Date.now() : 0);
}

/** Counts those that wait beyond `readyMs`; what was ready before has been sent on by whoever looks after them. */
export function countDelayed(
  records: readonly Pick<FetchedRecord, 'headers'>[],
  readyMs: number,
): ReadonlyMap<string, Delayed> {
  const counted = new Map<string, Delayed>();
  for (const { headers } of records) {
    const said = new Map(headers.map(({ key, value }) => [key, value === null ? '' : (textOf(value) ?? '')]));
    const topic = said.get(HEADER.delayFor);
    const dueMs = Number(said.get(HEADER.notBefore));
    if (topic === undefined || !(dueMs > 0) || Number(said.get(HEADER.delayReady) ?? 0) < readyMs) continue;
    const { count, nextMs } = counted.get(topic) ?? { count: 0, nextMs: Infinity };
    counted.set(topic, { count: count + 1, nextMs: Math.min(nextMs, dueMs) });
  }
  return counted;
}
