import { ProgressBuilder, type ProgressSummary, type UnfinishedMessage } from './progress.js';
import type { EntryList } from './entry-list.js';
import { UNORDERED } from './entry.js';
import type { ParkedKeys } from './parked-keys.js';

/** The messages that a partition has read from its position up to `nextOffset`. */
interface ReadMessages {
  readonly position: number;
  readonly nextOffset: number;
  readonly finishedUntil: number;
  readonly entries: EntryList<unknown>;
  readonly parked: ParkedKeys;
}

/** Lists the retries and the finished ranges. The ranges end early if there are more than `maxParked` parked messages. */
export function listProgress(
  { position, nextOffset, entries, parked }: ReadMessages,
  maxParked: number,
): ProgressBuilder {
  const progress = new ProgressBuilder();
  const unfinished: number[] = [];
  for (let entry = entries.first; entry !== undefined; entry = entry.next) {
    const { offset, retry } = entry;
    unfinished.push(offset);
    if (retry === undefined || retry.attempt === 1) continue;
    const { attempt, dueMs, failures } = retry;
    progress.retries.push({ offset, attempt, dueMs, ...(failures !== undefined && { failures }) });
  }
  let end = nextOffset;
  const perKey = parked.count <= maxParked ? parked.count : Math.ceil(maxParked / parked.byKey.size);
  for (const { offsets } of parked.byKey.values()) {
    for (const offset of offsets.slice(0, perKey)) unfinished.push(offset);
    end = Math.min(end, offsets[perKey] ?? end);
  }
  if (parked.count > 0) unfinished.sort((left, right) => left - right);
  let from = position;
  for (const offset of unfinished) {
    if (offset >= end) break;
    progress.finish(from, offset);
    from = offset + 1;
  }
  progress.finish(from, end);
  return progress;
}

/** For the orders `key` and `none`. Returns undefined if no message has finished after the position. */
export function summarize(read: ReadMessages): ProgressSummary | undefined {
  const { position, nextOffset, finishedUntil: until, entries, parked } = read;
  if (until <= position) return undefined;
  const unfinished: UnfinishedMessage[] = [];
  const indexByKey = new Map<number, number>();
  const add = (keyHash: number, offset: number): void => {
    if (offset >= until) return;
    const index = keyHash === UNORDERED ? undefined : indexByKey.get(keyHash);
    if (index === undefined) indexByKey.set(keyHash, unfinished.push({ offset, blocksKey: false }) - 1);
    else unfinished[index] = { offset: unfinished[index]!.offset, blocksKey: true, keyHash };
  };
  for (const { orderKey, offset } of entries) add(orderKey, offset);
  for (const { orderKey, offsets } of parked.byKey.values())
    for (const offset of offsets.slice(0, 2)) add(orderKey, offset);
  unfinished.sort((left, right) => left.offset - right.offset);
  return { until, unfinished, finishedCount: nextOffset - position - entries.count - parked.count };
}
