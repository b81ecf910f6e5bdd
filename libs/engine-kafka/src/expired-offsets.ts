import { type Cluster, type TopicPartition, nameOfPartition, offsetsFor } from '@trunkline/client';

/** Brokers keep the offsets of an empty group for a week by default, and some for only a day. */
const OLD_MS = 86_400_000;

/**
 * Warns if a group without committed offsets is about to read old messages. Brokers do not say whether a group is new or
 * its offsets have expired, so the messages may have been handled before. Never rejects.
 */
export async function warnAboutExpiredOffsets(
  cluster: Cluster,
  group: string,
  partitions: readonly TopicPartition[],
  timeoutMs: number,
): Promise<void> {
  if (partitions.length === 0) return;
  const { clock, logger } = cluster.ports;
  const specs = ['earliest', 'latest', Math.max(0, Math.floor(clock.nowMs()) - OLD_MS)] as const;
  const lookups = specs.map((spec) => offsetsFor(cluster, partitions, spec, { timeoutMs }));
  const found = await Promise.all(lookups).catch(() => undefined);
  if (found === undefined) return;
  const old = partitions.filter((_, index) => {
    const [start, end, recent] = found.map((offsets) => offsets[index]!);
    if ([start, end, recent].some((each) => each!.error !== undefined)) return false;
    return (recent!.offset < 0 ? end! : recent!).offset > start!.offset;
  });
  if (old.length === 0) return;
  const text =
    `group ${group} has no committed offset and reads messages that are more than a day old; ` +
    'if its offsets expired (offsets.retention.minutes), finished messages are handled again';
  logger.warn(text, { partitions: old.map(nameOfPartition).join(', ') });
}
