import type { Reply } from '../state-machine.js';
import type { RegexMatches } from './consumer-records.js';
import type { TopicPartitions } from './partitions.js';

export type ConsumerHeartbeatError =
  | 'FENCED_INSTANCE_ID'
  | 'FENCED_MEMBER_EPOCH'
  | 'GROUP_ID_NOT_FOUND'
  | 'GROUP_MAX_SIZE_REACHED'
  | 'INVALID_REQUEST'
  | 'POLICY_VIOLATION'
  | 'UNKNOWN_MEMBER_ID'
  | 'UNRELEASED_INSTANCE_ID'
  | 'UNSUPPORTED_ASSIGNOR';

/** A ConsumerGroupHeartbeat. A field that is null, or -1 for the timeout, has not changed since the last one. */
export interface ConsumerHeartbeatRequest {
  readonly groupId: string;
  readonly memberId: string;
  /** 0 joins, -1 leaves, and -2 leaves as a static member that will return. */
  readonly memberEpoch: number;
  readonly instanceId: string | null;
  readonly rackId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
  readonly rebalanceTimeoutMs: number;
  readonly topicNames: readonly string[] | null;
  /** Empty removes the member's regular expression. */
  readonly regex: string | null;
  readonly assignor: string | null;
  readonly owned: readonly TopicPartitions[] | null;
  /** What the member's regular expression matches now. The broker evaluates it, because that can take long. */
  readonly resolved?:
    | {
        readonly regex: string;
        readonly matches: RegexMatches;
        /** Other members may see other topics. Only a newer version then replaces the group's, or they would alternate. */
        readonly isPerMember?: boolean;
      }
    | undefined;
}

export interface ConsumerHeartbeatFailure {
  readonly error: ConsumerHeartbeatError;
  readonly message: string;
}

export interface ConsumerHeartbeatSuccess {
  readonly error: 'NONE';
  readonly memberId: string;
  readonly memberEpoch: number;
  readonly heartbeatIntervalMs: number;
  /** Null if the member already knows its assignment. */
  readonly assignment: readonly TopicPartitions[] | null;
}

export type ConsumerHeartbeatResponse = ConsumerHeartbeatSuccess | ConsumerHeartbeatFailure;

export interface ConsumerHeartbeatInput {
  readonly kind: 'consumer-heartbeat';
  readonly request: ConsumerHeartbeatRequest;
  readonly reply: Reply<ConsumerHeartbeatResponse>;
}
