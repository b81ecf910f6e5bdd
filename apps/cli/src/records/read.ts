import type { Admin, TopicPartition } from '@trunkline/kafka-client';
import { CliError } from '../core/errors.js';
import { listOffsets } from '../core/lag.js';

export { readRecords } from '@trunkline/kafka-client';

/** The last stable offsets by `topic/partition`: where reading stops while a transaction is open. */
export function stableEnds(
  admin: Admin,
  topicPartitions: readonly TopicPartition[],
): Promise<ReadonlyMap<string, number>> {
  return listOffsets(admin, topicPartitions, 'latest', 'read_committed');
}

/** Throws CliError if a partition has no offset, because the output would silently lack its messages. */
export function requireOffsets(topicPartitions: readonly TopicPartition[], offsets: ReadonlyMap<string, number>): void {
  const missing = topicPartitions
    .map(({ topic, partition }) => `${topic}/${partition}`)
    .filter((name) => !offsets.has(name));
  if (missing.length > 0) {
    throw new CliError(
      `cannot get the offsets of ${missing.join(', ')}; "trunkline doctor" checks the partition leaders`,
    );
  }
}

/** Returns all partitions of a topic, or only `partition`. Throws CliError if the topic or partition does not exist. */
export async function topicPartitionsOf(
  { topics }: Pick<Admin, 'topics'>,
  topic: string,
  partition?: number,
): Promise<readonly TopicPartition[]> {
  const outcome = (await topics.describe([topic])).get(topic);
  if (outcome === undefined || !outcome.ok) {
    if (outcome !== undefined && !outcome.error.is('UNKNOWN_TOPIC_OR_PARTITION')) throw outcome.error;
    throw new CliError(`topic ${topic} does not exist; "trunkline topics list" shows the existing topics`);
  }
  const { partitions } = outcome.value;
  const topicPartitions = partitions.map((each) => ({ topic, partition: each.partition }));
  if (partition === undefined) return topicPartitions;
  const one = topicPartitions.filter((topicPartition) => topicPartition.partition === partition);
  if (one.length === 1) return one;
  throw new CliError(`${topic} has no partition ${partition}; it has 0 to ${topicPartitions.length - 1}`);
}
