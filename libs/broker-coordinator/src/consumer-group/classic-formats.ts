import { ApiError, type Uuid } from '@trunkline/kernel';
import {
  ConsumerProtocolAssignment,
  ConsumerProtocolSubscription,
  Reader,
  decodeAssignment,
  decodeSubscription,
  encodeAssignment,
} from '@trunkline/kafka-protocol';
import type { TopicCatalog } from '../group/group-environment.js';
import { type AnyPartitions, NO_PARTITIONS, type Partitions, addPartition, toList } from './partitions.js';
import { ID_LENGTH_MAX } from './validate-heartbeat.js';

// Classic members name topics inside opaque bytes, and consumer groups identify them by id. This file translates.

export interface ClassicSubscription {
  /** Sorted, without duplicates. */
  readonly topicNames: readonly string[];
  readonly rackId: string | null;
  /** Empty for an eager consumer, which revokes everything before it joins. */
  readonly owned: Partitions;
}

/** Returns undefined if the bytes are not a consumer's subscription. */
export function readSubscription(bytes: Uint8Array, topics: TopicCatalog): ClassicSubscription | undefined {
  // Some clients claim a later version but write only the fields of version 0.
  const subscription =
    parse(() => decodeSubscription(bytes)) ??
    parse(() => {
      const reader = new Reader(bytes, 'subscription');
      return reader.int16() < 0 ? undefined : ConsumerProtocolSubscription.read(reader, 0);
    });
  if (subscription === undefined) return undefined;
  if ([...subscription.topics, subscription.rackId ?? ''].some(({ length }) => length > ID_LENGTH_MAX))
    return undefined;
  return {
    topicNames: [...new Set(subscription.topics)].toSorted(),
    rackId: subscription.rackId || null,
    owned: byId(subscription.ownedPartitions, topics),
  };
}

/** Returns undefined if the bytes are not a consumer's assignment, or carry data of a custom assignor. */
export function readAssignment(bytes: Uint8Array, topics: TopicCatalog): Partitions | undefined {
  if (bytes.byteLength === 0) return NO_PARTITIONS;
  const assignment = parse(() => decodeAssignment(bytes));
  if (assignment === undefined || (assignment.userData?.byteLength ?? 0) > 0) return undefined;
  return byId(assignment.assignedPartitions, topics);
}

/** Encodes an assignment in the version of the member's subscription. Deleted topics are left out. */
export function writeAssignment(assigned: AnyPartitions, subscription: Uint8Array, topics: TopicCatalog): Uint8Array {
  const version = Math.min(new Reader(subscription, 'subscription').int16(), ConsumerProtocolAssignment.versions[1]);
  const assignedPartitions = toList(assigned).flatMap(({ topicId, partitions }) => {
    const topic = topics.byId(topicId)?.name;
    return topic === undefined ? [] : [{ topic, partitions }];
  });
  return encodeAssignment(version, { assignedPartitions, userData: null });
}

function byId(named: ConsumerProtocolAssignment['assignedPartitions'], topics: TopicCatalog): Partitions {
  const all = new Map<Uuid, Set<number>>();
  for (const { topic: name, partitions } of named) {
    const topic = topics.byName(name);
    if (topic === undefined) continue;
    for (const index of partitions)
      if (index >= 0 && index < topic.partitions.length) addPartition(all, topic.id, index);
  }
  return all;
}

function parse<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (reason) {
    if (reason instanceof ApiError) return undefined;
    throw reason;
  }
}
