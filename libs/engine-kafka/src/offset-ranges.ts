import { type PartitionRange, type TimeRange, rangeBetween } from '@trunkline/bus/engine';
import { type Admin, type Cluster, type OffsetSpec, offsetsFor } from '@trunkline/kafka-client';
import type { Clock } from '@trunkline/kernel';
import { asTrunklineError } from './errors.js';
import type { KafkaSettings } from './options.js';
import { KAFKA_DEFAULT_RETENTION_MS } from './topic-configs.js';

const LOOKUP = { timeoutMs: 10_000, isolationLevel: 'read_committed' } as const;

/** See `EngineAdmin.offsetRanges`. A range ends at the last stable offset, so reading it never waits for a transaction. */
export async function offsetRanges(
  cluster: Cluster,
  topic: string,
  times: TimeRange,
  timeoutMs: number = LOOKUP.timeoutMs,
): Promise<readonly PartitionRange[]> {
  try {
    const partitions = (await cluster.topic(topic))?.partitions.map(({ partition }) => ({ topic, partition })) ?? [];
    const find = async (spec: OffsetSpec | undefined): Promise<readonly (number | undefined)[]> => {
      if (spec === undefined) return [];
      const found = await offsetsFor(cluster, partitions, spec, { ...LOOKUP, timeoutMs });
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

/** See `EngineAdmin.deletedUntilMs`. A broker does not record what it has deleted, so this goes by the topic's limits. */
export async function deletedUntilMs(
  admin: Admin,
  { topicConfigs, clock }: Pick<KafkaSettings, 'topicConfigs'> & { readonly clock: Clock },
  name: string,
  ranges: readonly PartitionRange[],
  statedMs?: number,
): Promise<number | undefined> {
  const topic = { type: 'topic', name } as const;
  const names = ['retention.ms', 'retention.bytes', 'max.message.bytes', 'cleanup.policy'];
  // A service needs no DescribeConfigs on an ordinary topic. Without it, the topic is assumed to be as it was created.
  const outcome = (await admin.configs.describe([topic], { names, timeoutMs: LOOKUP.timeoutMs })).get(topic);
  const config = (key: string): string | undefined => outcome?.value?.get(key)?.value ?? undefined;
  if (config('cleanup.policy') === 'compact') return undefined;
  // A size limit deletes events of any age, but only from a partition that is at least that large afterwards.
  const [limitBytes, batchBytes] = [Number(config('retention.bytes')), Number(config('max.message.bytes'))];
  if (limitBytes >= 0 && ranges.some(({ start, end }) => (end - start) * batchBytes >= limitBytes)) return Infinity;
  const retentionMs = Number(
    config('retention.ms') ?? statedMs ?? topicConfigs['retention.ms'] ?? KAFKA_DEFAULT_RETENTION_MS,
  );
  return retentionMs < 0 ? -Infinity : clock.nowMs() - retentionMs;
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
