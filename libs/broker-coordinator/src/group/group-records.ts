import type { Uuid } from '@trunkline/kernel';
import type { ConsumerRecord } from '../consumer-group/consumer-records.js';
import type { ShareGroupRecord } from '../share/membership/share-group-records.js';
import type { ShardProducer } from '../state-machine.js';

/** A member as stored in `__consumer_offsets`. */
export interface StoredMember {
  readonly memberId: string;
  /** group.instance.id of a static member (KIP-345), or null. */
  readonly instanceId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
  readonly rebalanceTimeoutMs: number;
  readonly sessionTimeoutMs: number;
  /** The member's metadata for the group's protocol. Opaque. */
  readonly subscription: Uint8Array;
  /** The assignment from the group leader. Opaque. */
  readonly assignment: Uint8Array;
}

/** A group's last completed generation, or the fact that the group is empty. */
export interface StoredGroup {
  /** For example `consumer`, `connect` or `sr`. Empty if no member has ever joined. */
  readonly protocolType: string;
  readonly generation: number;
  readonly protocol: string | null;
  readonly leader: string | null;
  /** When the group entered this state, in milliseconds since 1970; -1 if unknown. */
  readonly sinceMs: number;
  readonly members: readonly StoredMember[];
}

/** A committed offset. It is returned to the consumer exactly as committed. */
export interface StoredOffset {
  /** int64. Not an `Offset`, because clients may commit any value. */
  readonly offset: bigint;
  /** -1 if the client sent none. */
  readonly leaderEpoch: number;
  readonly metadata: string;
  /** Milliseconds since 1970. */
  readonly committedMs: number;
  /** The expiry time if the client set a retention (OffsetCommit v2 to v4). -1 means the broker's retention applies. */
  readonly expiresMs: number;
  /** The id of the topic, or the zero id if it is unknown. */
  readonly topicId: Uuid;
}

/** The offset of a group for one partition. A tombstone also deletes the partition's pending offsets. */
export interface OffsetRecord {
  readonly kind: 'offset';
  readonly groupId: string;
  readonly topic: string;
  readonly partition: number;
  readonly value: StoredOffset | null;
  /** Set if the offset is pending until this producer's transaction ends. */
  readonly producer?: ShardProducer;
  /**
   * `snapshot`: a copy of an earlier record, which changes nothing if that record was replayed too.
   * `marker`: a pending offset that takes effect. It is derived from a commit marker, and never written.
   */
  readonly source?: 'snapshot' | 'marker';
}

/** A record of a classic group, or an offset of any group. */
export type ClassicRecord =
  { readonly kind: 'group'; readonly groupId: string; readonly value: StoredGroup | null } | OffsetRecord;

/** A record in the log of a group shard. A null value is a tombstone. */
export type GroupRecord = ClassicRecord | ConsumerRecord | ShareGroupRecord;
