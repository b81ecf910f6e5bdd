import type { TopicPartition } from '../../topic-partition.js';

/** A member in the leader's JoinGroup response. `metadata` is its encoded subscription. */
export interface JoinedPeer {
  readonly memberId: string;
  readonly groupInstanceId: string | null;
  readonly metadata: Uint8Array;
}

/** The requests of a classic member. All except `assign` go to the coordinator. */
export type ClassicRequest =
  | {
      readonly api: 'join';
      readonly memberId: string;
      readonly generation: number;
      /** `owned` goes into the subscription (cooperative); `held` is passed to the assignor's user data (eager). */
      readonly owned: readonly TopicPartition[];
      readonly held: readonly TopicPartition[];
      readonly reason: string;
      readonly timeoutMs: number;
    }
  /** The leader loads the metadata of all members' topics and runs the assignor. */
  | { readonly api: 'assign'; readonly protocolName: string; readonly peers: readonly JoinedPeer[] }
  | {
      readonly api: 'sync';
      readonly memberId: string;
      readonly generation: number;
      readonly protocolName: string;
      readonly assignments: readonly { readonly memberId: string; readonly assignment: Uint8Array }[];
      readonly timeoutMs: number;
    }
  | { readonly api: 'heartbeat'; readonly memberId: string; readonly generation: number; readonly timeoutMs: number }
  | { readonly api: 'leave'; readonly memberId: string };

/** Successful responses. Error codes become `failed` inputs, except for MEMBER_ID_REQUIRED. */
export type ClassicResponse =
  | {
      readonly api: 'join';
      /** MEMBER_ID_REQUIRED (KIP-394): join again with this member id. */
      readonly isIdOnly: boolean;
      readonly memberId: string;
      readonly generation: number;
      readonly protocolName: string;
      readonly leader: string;
      /** The member is the leader, but the group keeps its current assignment (KIP-814). */
      readonly skipAssignment: boolean;
      readonly peers: readonly JoinedPeer[];
    }
  | {
      readonly api: 'assign';
      readonly assignments: readonly { readonly memberId: string; readonly assignment: Uint8Array }[];
    }
  | { readonly api: 'sync'; readonly assigned: readonly TopicPartition[] }
  | { readonly api: 'heartbeat' }
  | { readonly api: 'leave' };
