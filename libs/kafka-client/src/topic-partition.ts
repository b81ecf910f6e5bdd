/** A partition of a topic, by name and index. */
export interface TopicPartition {
  readonly topic: string;
  readonly partition: number;
}

/** Formats a partition as `orders/3`. The result is unique, because topic names cannot contain a slash. */
export function nameOfPartition({ topic, partition }: TopicPartition): string {
  return `${topic}/${partition}`;
}

/** Groups partition indexes by topic, preserving their order. */
export function indexesByTopic(partitions: Iterable<TopicPartition>): Map<string, number[]> {
  const topics = new Map<string, number[]>();
  for (const { topic, partition } of partitions) topics.getOrInsert(topic, []).push(partition);
  return topics;
}

/** Converts partitions to the shape used by consumer protocol subscriptions and assignments. */
export function asTopicArray(partitions: Iterable<TopicPartition>): { topic: string; partitions: number[] }[] {
  return [...indexesByTopic(partitions)].map(([topic, indexes]) => ({ topic, partitions: indexes }));
}

/** The inverse of {@link asTopicArray}. */
export function fromTopicArray(
  topics: Iterable<{ readonly topic: string; readonly partitions: readonly number[] }>,
): TopicPartition[] {
  return [...topics].flatMap(({ topic, partitions }) => partitions.map((partition) => ({ topic, partition })));
}
