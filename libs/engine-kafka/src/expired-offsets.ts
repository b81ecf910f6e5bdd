import { type Cluster, type TopicPartition, nameOfPartition, offsetsFor } from '@trunkline/kafka-client';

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
  // The first record is looked up by time, because compaction may have removed the one at the log's start offset.
  const first = await offsetsFor(cluster, partitions, 0, { timeoutMs }).catch(() => []);
  const old = first.filter(({ offset, timestampMs }) => offset >= 0 && timestampMs < clock.nowMs() - OLD_MS);
  if (old.length === 0) return;
  const text =
    `group ${group} has no committed offset and reads messages that are more than a day old; ` +
    'if its offsets expired (offsets.retention.minutes), finished messages are handled again';
  logger.warn(text, { partitions: old.map(nameOfPartition).join(', ') });
}
