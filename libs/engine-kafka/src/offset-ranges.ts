import { type PartitionRange, type TimeRange, rangeBetween } from '@trunkline/bus/engine';
import { type Admin, type Cluster, type OffsetSpec, offsetsFor } from '@trunkline/kafka-client';
import { asTrunklineError } from './errors.js';

const LOOKUP = { timeoutMs: 10_000, isolationLevel: 'read_committed' } as const;

/** See `EngineAdmin.offsetRanges`. A range ends at the last stable offset, so reading it never waits for a transaction. */
export async function offsetRanges(
  cluster: Cluster,
  topic: string,
  times: TimeRange,
): Promise<readonly PartitionRange[]> {
  try {
    const partitions = (await cluster.topic(topic))?.partitions.map(({ partition }) => ({ topic, partition })) ?? [];
    const find = async (spec: OffsetSpec | undefined): Promise<readonly (number | undefined)[]> => {
      if (spec === undefined) return [];
      const found = await offsetsFor(cluster, partitions, spec, LOOKUP);
      for (const { error } of found) if (error !== undefined) throw error;
      return found.map(({ offset }) => (offset < 0 ? undefined : offset));
    };
    const [starts, ends] = await Promise.all([find('earliest'), find('latest')]);
    const isEmpty = starts.every((start, at) => start === ends[at]);
    const [since, until] = isEmpty ? [] : await Promise.all([find(times.sinceMs), find(times.untilMs)]);
    const ranges = partitions.map(({ partition }, at) => {
      const whole = { partition, start: starts[at] ?? 0, end: ends[at] ?? 0 };
      return rangeBetween(whole, times, (timeMs) => (timeMs === times.sinceMs ? since : until)?.[at]);
    });
    return await Promise.all(ranges);
  } catch (reason) {
    throw asTrunklineError(reason);
  }
}

/** See `EngineAdmin.deleteBefore`. */
export async function deleteBefore(admin: Admin, topic: string, partition: number, before: number): Promise<void> {
  try {
    const target = { topic, partition, before };
    const error = (await admin.topics.deleteRecords([target], { timeoutMs: LOOKUP.timeoutMs })).get(target)?.error;
    if (error !== undefined) throw error;
  } catch (reason) {
    throw asTrunklineError(reason);
  }
}
