import type { Channels } from '../core/channels.js';
import type { LogGap, OutgoingMessage, OwnedPartition } from '../core/engine.js';
import { type KindSource, eventKindIn } from '../core/messages/event-kind.js';
import { HEADER } from '../core/messages/headers.js';
import { readHistory } from '../engine-kit/read-history.js';
import { redriveSpec, skippedEventRecord } from '../pipeline/redrives/records.js';
import { type SkippedFilterDependencies, skippedFilter } from './skipped-filter.js';
import type { SkippedRange } from './skipped-ranges.js';

/** After an interruption, the next owner reads at most this many offsets again. A redrive ignores the second copies. */
const STEP_OFFSETS = 5_000;
const BATCH = { events: 200, bytes: 1_048_576 };

export interface RedriveSkippedDependencies extends SkippedFilterDependencies {
  readonly channels: Channels;
}

interface Source {
  readonly topic: KindSource;
  readonly group: string;
  readonly partition: OwnedPartition;
}

/** The offset that a step has reached, and the offsets that retention deleted before the step could read them. */
interface Step {
  readonly reached: number;
  readonly deleted: LogGap | undefined;
}

/** Copies the events of a closed range to their group's redrive channel, and yields after each step. */
export async function* redriveSkipped(
  deps: RedriveSkippedDependencies,
  { topic, group, partition: owned }: Source,
  range: SkippedRange,
): AsyncGenerator<Step, void, undefined> {
  const [{ partition }, { until = 0, sinceMs }, spec] = [owned, range, redriveSpec(group)];
  const startAt = async (times = {}): Promise<number> => {
    const ranges = await deps.engine.capabilities.admin.offsetRanges(topic.name, times);
    return ranges.find((each) => each.partition === partition)?.start ?? 0;
  };
  await deps.channels.create([spec]);
  // If an older event is still stored, then retention has deleted none of the recent part.
  const recent = range.isRecentPart === true ? await startAt({ sinceMs }) : 0;
  let from = recent > range.from && recent > (await startAt()) ? recent : range.from;
  if (from >= until) return yield { reached: until, deleted: undefined };
  const { wasSkipped, firstOffset } = await skippedFilter(deps, { group, owned }, range);
  let unread = Math.min(from, firstOffset);
  while (from < until && owned.isOwned) {
    const end = Math.min(until, from + STEP_OFFSETS);
    const batch: OutgoingMessage[] = [];
    let bytes = 0;
    for await (const event of readHistory(deps, topic.name, {
      partition,
      since: { offset: unread },
      until: { offset: end },
    })) {
      if (!wasSkipped(event) || event.headers.has(HEADER.forGroup)) continue;
      if (eventKindIn(event.headers, topic) !== range.kind) continue;
      bytes += event.value?.byteLength ?? 0;
      if (batch.push(skippedEventRecord(spec.channel, event)) < BATCH.events && bytes < BATCH.bytes) continue;
      await deps.engine.publish(batch.splice(0));
      bytes = 0;
    }
    if (batch.length > 0) await deps.engine.publish(batch);
    const start = Math.min(until, await startAt());
    const deleted = start > from ? { channel: topic.name, partition, from, until: start } : undefined;
    from = unread = Math.max(end, start);
    yield { reached: from, deleted };
  }
}
