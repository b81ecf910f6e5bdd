import type {
  Admin,
  CallOptions,
  OngoingReassignment,
  Outcomes,
  PartitionDescription,
  TopicPartition,
} from '@trunkline/kafka-client';

export interface PlacedPartition extends PartitionDescription {
  readonly topic: string;
  readonly isInternal: boolean;
}

export type OngoingMove = TopicPartition & OngoingReassignment;

/** The partitions of some topics, or of all topics including internal ones. */
export async function describePartitions(
  admin: Admin,
  topics?: readonly string[],
  options: CallOptions = {},
): Promise<PlacedPartition[]> {
  const names = topics ?? (await admin.topics.list({ ...options, includeInternal: true })).map(({ name }) => name);
  if (names.length === 0) return [];
  const described = await admin.topics.describe([...new Set(names)], options);
  return (topics === undefined ? valuesOfExisting(described) : described.values()).flatMap(
    ({ name, isInternal, partitions }) => partitions.map((partition) => ({ topic: name, isInternal, ...partition })),
  );
}

export async function ongoingMoves(admin: Admin, options: CallOptions = {}): Promise<OngoingMove[]> {
  const outcomes = await admin.cluster.listReassignments(undefined, options);
  return outcomes.keys().map((key) => ({ ...key, ...outcomes.value(key) }));
}

/** Skips the topics that were deleted since they were listed, and throws any other error. */
export function valuesOfExisting<Key, T>(outcomes: Outcomes<Key, T>): T[] {
  return outcomes
    .keys()
    .filter((key) => outcomes.get(key)?.error?.is('UNKNOWN_TOPIC_OR_PARTITION') !== true)
    .map((key) => outcomes.value(key));
}
