import type { TopicPartition } from '../../topic-partition.js';
import type { KeyKind } from './outcome.js';

/** A partition's replica on one broker. */
export interface TopicPartitionReplica extends TopicPartition {
  readonly nodeId: number;
}

/** A key kind for plain names, displayed with a prefix: `topic orders`. */
export function namedKind(label: string): KeyKind<string> {
  return { id: (name) => name, text: (name) => `${label} ${name}` };
}

export const TOPIC = namedKind('topic');
export const TOPIC_ID = namedKind('topic id');
export const GROUP = namedKind('group');
export const TRANSACTIONAL_ID = namedKind('transactional id');
export const USER = namedKind('user');
export const FEATURE = namedKind('feature');
export const BROKER: KeyKind<number> = { id: (nodeId) => nodeId, text: (nodeId) => `broker ${nodeId}` };
export const PARTITION: KeyKind<TopicPartition> = {
  id: ({ topic, partition }) => `${partition}/${topic}`,
  text: ({ topic, partition }) => `topic ${topic}/${partition}`,
};
export const REPLICA: KeyKind<TopicPartitionReplica> = {
  id: ({ topic, partition, nodeId }) => `${nodeId}/${partition}/${topic}`,
  text: ({ topic, partition, nodeId }) => `replica of topic ${topic}/${partition} on broker ${nodeId}`,
};

/** Groups partitions by topic, as requests require, in order of first appearance. */
export function byTopic<P extends TopicPartition>(partitions: readonly P[]): { topic: string; partitions: P[] }[] {
  return [...Map.groupBy(partitions, ({ topic }) => topic)].map(([topic, of]) => ({ topic, partitions: of }));
}

/** Builds a lookup from each given key to its value. It must not be called with other keys. */
export function lookup<Key, Given extends Key, T>(
  kind: KeyKind<Key>,
  given: readonly Given[],
  valueOf: (item: Given) => T,
): (key: Key) => T {
  const values = new Map(given.map((item) => [kind.id(item), valueOf(item)]));
  return (key) => values.get(kind.id(key)) as T;
}

/** Strips everything but the topic and partition. */
export function toTopicPartition({ topic, partition }: TopicPartition): TopicPartition {
  return { topic, partition };
}
