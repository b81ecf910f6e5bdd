import type { Uuid } from '@trunkline/kernel';

/** Partitions of one topic, in ascending order. */
export interface SharedTopic {
  readonly topicId: Uuid;
  readonly partitions: readonly number[];
}

export interface NamedSharedTopic extends SharedTopic {
  readonly topicName: string;
}

export interface ShareMemberMetadata {
  readonly rackId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
  /** Sorted, without duplicates. */
  readonly subscribedTopicNames: readonly string[];
}

/** What a member was last told. */
export interface ShareMemberAssignment {
  readonly memberEpoch: number;
  readonly previousMemberEpoch: number;
  readonly assignedPartitions: readonly SharedTopic[];
}

/**
 * The partitions for which the share coordinator has state. They are recorded as initializing before their state is
 * created and as deleting before it is removed, so that a crash leaves no state that the group does not know of.
 */
export interface SharePartitionsMetadata {
  readonly initializingTopics: readonly NamedSharedTopic[];
  /** Only these are assigned. */
  readonly initializedTopics: readonly NamedSharedTopic[];
  readonly deletingTopics: readonly Omit<NamedSharedTopic, 'partitions'>[];
}

interface Keyed<Kind, Value> {
  readonly kind: Kind;
  readonly groupId: string;
  /** Empty in a record about the whole group. */
  readonly memberId: string;
  readonly value: Value | null;
}

/** A record of a share group in `__consumer_offsets`. A null value is a tombstone. */
export type ShareGroupRecord =
  | Keyed<'share-epoch', number>
  | Keyed<'share-target-epoch', number>
  | Keyed<'share-partitions', SharePartitionsMetadata>
  | Keyed<'share-member', ShareMemberMetadata>
  | Keyed<'share-target', readonly SharedTopic[]>
  | Keyed<'share-assignment', ShareMemberAssignment>;

export function isShareGroupRecord(record: { readonly kind: string }): record is ShareGroupRecord {
  return record.kind.startsWith('share-');
}

const RECORD_BYTES = 300;
const TOPIC_BYTES = 150;

/** The estimated heap of a record that is kept as state. */
export function shareRecordBytes(record: ShareGroupRecord | undefined): number {
  if (record === undefined || record.value === null) return 0;
  return RECORD_BYTES + 2 * (record.groupId.length + record.memberId.length) + valueBytes(record);
}

function valueBytes({ kind, value }: ShareGroupRecord): number {
  if (value === null || typeof value === 'number') return 0;
  if (kind === 'share-target') return topicBytes(value);
  if (kind === 'share-assignment') return topicBytes(value.assignedPartitions);
  if (kind === 'share-partitions') {
    return topicBytes([...value.initializingTopics, ...value.initializedTopics, ...value.deletingTopics]);
  }
  const texts = [value.rackId ?? '', value.clientId, ...value.subscribedTopicNames];
  return texts.reduce((sum, text) => sum + 32 + 2 * text.length, 0);
}

function topicBytes(topics: readonly (Partial<SharedTopic> & Pick<SharedTopic, 'topicId'>)[]): number {
  return topics.reduce((sum, { partitions }) => sum + TOPIC_BYTES + 8 * (partitions?.length ?? 0), 0);
}
