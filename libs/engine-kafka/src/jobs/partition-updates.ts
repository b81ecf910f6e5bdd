import type { JobPartitionClient } from '@trunkline/client';
import { JOB_LIMITS, type JobUpdate, type JobUpdates } from '@trunkline/jobs';
import type { Random } from '@trunkline/kernel';

/** No broker's cursor contains it. */
const SEPARATOR = ' ';

/** The updates of all partitions of a queue. The cursor lists theirs, so it is that of partition 0 if there is no other. */
export async function updatesOfAll(
  partitions: readonly JobPartitionClient[],
  after: string | undefined,
  random: Random,
  signal: AbortSignal,
): Promise<JobUpdates> {
  if (partitions.length === 1) return await partitions[0]!.updates(after, true, signal);
  // A partition that is newer than the cursor gets an invalid one, and so reports a gap.
  let cursors = partitions.map((_, at) => after && (after.split(SEPARATOR)[at] ?? ''));
  for (;;) {
    const pages = await Promise.all(partitions.map((partition, at) => partition.updates(cursors[at], false, signal)));
    const merged = merge(pages, cursors, random.below(pages.length));
    if (after === undefined || merged.hasGap || merged.updates.length > 0) return merged;
    cursors = pages.map(({ cursor }) => cursor);
    const others = new AbortController();
    const waiting = AbortSignal.any([signal, others.signal]);
    const waits = partitions.map((partition, at) => partition.updates(cursors[at], true, waiting));
    await Promise.race(waits).finally(() => others.abort());
  }
}

/** Takes the pages that fit. The others keep their cursors. `first` must vary, so that none starves. */
function merge(pages: readonly JobUpdates[], previous: readonly (string | undefined)[], first: number): JobUpdates {
  const cursors = [...previous];
  const updates: JobUpdate[] = [];
  let hasGap = false;
  for (let step = 0; step < pages.length; step++) {
    const at = (first + step) % pages.length;
    const page = pages[at]!;
    if (updates.length + page.updates.length > JOB_LIMITS.pageSizeMax) continue;
    updates.push(...page.updates);
    cursors[at] = page.cursor;
    hasGap ||= page.hasGap;
  }
  return { updates, cursor: cursors.join(SEPARATOR), hasGap };
}
