import type { OwnedPartitions, Partitions } from './partitions.js';

/** The epoch of a static member that has left and whose assignment waits for its successor. */
export const STATIC_LEAVE_EPOCH = -2;

export interface GroupEpoch {
  /** Rises whenever the members, their subscriptions or the subscribed topics change. */
  readonly epoch: number;
  /** A hash of the ids and partition counts of the subscribed topics in this epoch. */
  readonly metadataHash: bigint;
}

export interface TargetEpoch {
  /** The group epoch for which the target assignment was computed. */
  readonly epoch: number;
  /** When it was computed or the last member left, in milliseconds since 1970. */
  readonly sinceMs: number;
}

/** The identity and subscription of a member. */
export interface MemberMetadata {
  readonly instanceId: string | null;
  readonly rackId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
  /** Sorted, without duplicates. */
  readonly topicNames: readonly string[];
  /** Empty if the member has none. */
  readonly regex: string;
  readonly rebalanceTimeoutMs: number;
  readonly assignor: string | null;
  /** Null unless the member uses the classic protocol. */
  readonly classic: ClassicMetadata | null;
}

export interface ClassicMetadata {
  readonly sessionTimeoutMs: number;
  readonly protocols: readonly { readonly name: string; readonly metadata: Uint8Array }[];
}

/**
 * - `stable`: the member has its entire target assignment for its epoch.
 * - `unrevoked`: it must revoke partitions before it can advance to the target epoch.
 * - `unreleased`: it has advanced, and waits for partitions that other members still own.
 */
export type MemberState = 'stable' | 'unrevoked' | 'unreleased';

/** How far a member has come towards its target assignment. It owns both `assigned` and `revoking`. */
export interface CurrentAssignment {
  readonly epoch: number;
  /** The epoch that the member still has if the last response was lost. */
  readonly previousEpoch: number;
  readonly state: MemberState;
  readonly assigned: OwnedPartitions;
  readonly revoking: OwnedPartitions;
}

/** The topics that a regular expression matched. */
export interface RegexMatches {
  /** Sorted. */
  readonly topicNames: readonly string[];
  /** The metadata offset at which it was evaluated. */
  readonly version: number;
  /** Milliseconds since 1970. */
  readonly evaluatedMs: number;
}

interface Keyed<Kind extends string, Value> {
  readonly kind: Kind;
  readonly groupId: string;
  /** The member id or the regular expression. Empty in a record about the entire group. */
  readonly key: string;
  /** Null is a tombstone. */
  readonly value: Value | null;
}

/** A record of a consumer group in `__consumer_offsets`. */
export type ConsumerRecord =
  | Keyed<'consumer-epoch', GroupEpoch>
  | Keyed<'consumer-target-epoch', TargetEpoch>
  | Keyed<'consumer-member', MemberMetadata>
  | Keyed<'consumer-target', Partitions>
  | Keyed<'consumer-assignment', CurrentAssignment>
  | Keyed<'consumer-regex', RegexMatches>;

export function isConsumerRecord(record: { readonly kind: string }): record is ConsumerRecord {
  return record.kind.startsWith('consumer-');
}
