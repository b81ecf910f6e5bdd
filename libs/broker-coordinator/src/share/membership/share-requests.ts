import type { ApiError, Uuid } from '@trunkline/kernel';
import type { Reply } from '../../state-machine.js';
import type { NamedSharedTopic, ShareMemberMetadata, SharedTopic } from './share-group-records.js';

export interface ShareHeartbeatRequest {
  readonly groupId: string;
  readonly memberId: string;
  /** 0 joins, and -1 leaves. */
  readonly memberEpoch: number;
  /** Null if it is unchanged. The same holds for `topicNames`. */
  readonly rackId: string | null;
  readonly topicNames: readonly string[] | null;
  readonly clientId: string;
  readonly clientHost: string;
}

export interface ShareHeartbeatResponse {
  readonly memberEpoch: number;
  readonly heartbeatIntervalMs: number;
  /** Null if it is unchanged. */
  readonly assignment: readonly SharedTopic[] | null;
  /** Whether subscribed partitions wait for their share state, which the caller then initializes. */
  readonly needsState: boolean;
}

/**
 * A step of a change to a group's share state. The caller performs each `begin` step at the share coordinator, and
 * reports with an `end` step what succeeded.
 */
export type ShareStateStep =
  /** Returns the subscribed partitions that have no state. */
  | { readonly kind: 'begin-initialize' }
  /** Requires a group without members, and creates the group if necessary. */
  | { readonly kind: 'begin-reset'; readonly topics: readonly NamedSharedTopic[] }
  | { readonly kind: 'end-initialize'; readonly topics: readonly SharedTopic[] }
  /** Requires a group without members. Returns those of the topics that have state. Default: all. */
  | { readonly kind: 'begin-delete'; readonly topicIds?: readonly Uuid[] | undefined }
  | { readonly kind: 'end-delete'; readonly topicIds: readonly Uuid[] };

/** Returns the topics whose share state the caller may then delete. */
export interface ConversionStep {
  readonly kind: 'convert-to-classic';
  readonly offsets: readonly ConvertedOffset[];
}

export interface ConvertedOffset {
  readonly topicId: Uuid;
  readonly topicName: string;
  readonly partition: number;
  readonly offset: bigint;
  readonly metadata: string;
}

/** The partitions that a `begin` step applies to. */
export interface ShareStatePlan {
  readonly stateEpoch: number;
  readonly topics: readonly (SharedTopic & {
    /** Whether the group already consumes other partitions of the topic. */
    readonly isGrown?: boolean;
    /** By partition, the offsets that the group committed while it was a classic group. */
    readonly startOffsets?: ReadonlyMap<number, number>;
  })[];
}

export type ShareGroupInput =
  | {
      readonly kind: 'share-heartbeat';
      readonly request: ShareHeartbeatRequest;
      readonly reply: Reply<ShareHeartbeatResponse | ApiError>;
    }
  | {
      readonly kind: 'share-state';
      readonly request: { readonly groupId: string; readonly step: ShareStateStep | ConversionStep };
      readonly reply: Reply<ShareStatePlan | ApiError>;
    };

export interface DescribedShareGroup {
  readonly state: string;
  readonly groupEpoch: number;
  readonly assignmentEpoch: number;
  readonly members: readonly (ShareMemberMetadata & {
    readonly memberId: string;
    readonly memberEpoch: number;
    readonly assignment: readonly NamedSharedTopic[];
  })[];
}
