import type { KafkaError } from '../error.js';
import type { TopicPartition } from '../topic-partition.js';

/**
 * - `joining`: has not received an assignment yet.
 * - `stable`: is a healthy member.
 * - `rebalancing`: has had an assignment, and the group is rebalancing or the coordinator is being looked up.
 * - `failed`: has stopped after a permanent error.
 * - `closed`: has left the group.
 */
export type MemberState = 'joining' | 'stable' | 'rebalancing' | 'failed' | 'closed';

/** The identity that a member sends with commits, including transactional ones (KIP-447). */
export interface MemberIdentity {
  readonly memberId: string;
  /** The generation (classic) or member epoch (KIP-848); -1 while it has none. */
  readonly generation: number;
  readonly instanceId: string | null;
}

/** The work that a state machine requests, in order. `Request` is its protocol's request type. */
export type MembershipEffect<Request> =
  /** Send this and report `response` or `failed` with this ID. A later request supersedes an earlier one. */
  | { readonly kind: 'request'; readonly id: number; readonly request: Request }
  /** The cached coordinator is wrong or does not respond. */
  | { readonly kind: 'forgetCoordinator' }
  /** Abort the request in flight, because the member is closing. */
  | { readonly kind: 'abortRequest' }
  /** Start consuming these. `isRebalance` marks a complete assignment, even if it adds nothing. */
  | { readonly kind: 'assigned'; readonly partitions: readonly TopicPartition[]; readonly isRebalance: boolean }
  /** Revoke these and report `released` with this revocation number. */
  | { readonly kind: 'revoke'; readonly revocation: number; readonly partitions: readonly TopicPartition[] }
  /** These belong to other members now, and commits for them will be rejected. */
  | { readonly kind: 'lost'; readonly partitions: readonly TopicPartition[] }
  /** With a lease: the member still owned its partitions when a request that was sent at this time arrived. */
  | { readonly kind: 'confirmed'; readonly sentMs: number }
  /** With a lease: the coordinator has not responded for a session. It repeats until there is a response. */
  | { readonly kind: 'overdue' }
  /** The membership has ended with a permanent error. */
  | { readonly kind: 'failed'; readonly error: KafkaError }
  /** The membership has ended as requested. */
  | { readonly kind: 'left' };

/** The inputs of a state machine. Times are milliseconds on one monotonic clock. */
export type MembershipInput<Response> =
  | { readonly kind: 'start'; readonly nowMs: number }
  /** `wakeAtMs` has been reached. */
  | { readonly kind: 'wake'; readonly nowMs: number }
  | { readonly kind: 'response'; readonly nowMs: number; readonly id: number; readonly response: Response }
  | { readonly kind: 'failed'; readonly nowMs: number; readonly id: number; readonly error: KafkaError }
  /** `partitions` lists partitions that were released early. Without it, the whole revocation is finished. */
  | {
      readonly kind: 'released';
      readonly nowMs: number;
      readonly revocation: number;
      readonly partitions?: readonly TopicPartition[];
    }
  /** Subscription or partition counts have changed. */
  | { readonly kind: 'changed'; readonly nowMs: number; readonly reason: string }
  /** A commit showed that the member was fenced in `generation`. */
  | { readonly kind: 'fenced'; readonly nowMs: number; readonly generation: number; readonly error: KafkaError }
  | { readonly kind: 'close'; readonly nowMs: number };

/** The interface between either protocol's state machine and its driver. */
export interface Membership<Request, Response> {
  readonly state: MemberState;
  /** Whether it is between two generations of the classic protocol. */
  readonly isJoining: boolean;
  readonly identity: MemberIdentity;
  readonly held: readonly TopicPartition[];
  /** When it needs a `wake` input; Infinity if it waits only for other inputs. */
  readonly wakeAtMs: number;
  /** The error that currently affects the membership, if any. */
  readonly lastError: KafkaError | undefined;
  step(input: MembershipInput<Response>): readonly MembershipEffect<Request>[];
}

/** How a membership handles an error. */
export type ErrorAction =
  /** Transient: retry after a backoff. */
  | 'retry'
  /** Retry after looking up the coordinator again. */
  | 'findCoordinator'
  /** The group has moved on without this member. */
  | 'fenced'
  /** The group is rebalancing. */
  | 'rebalance'
  /** Clears only when an operator changes permissions or limits: report it and retry slowly. */
  | 'retrySlowly'
  /** Permanent. */
  | 'fatal';

/** Classifies an error for a member of either protocol. */
export function actionFor(error: KafkaError): ErrorAction {
  switch (error.code) {
    case 'REBALANCE_IN_PROGRESS':
      return 'rebalance';
    case 'UNKNOWN_MEMBER_ID':
    case 'ILLEGAL_GENERATION':
    case 'FENCED_MEMBER_EPOCH':
    case 'GROUP_ID_NOT_FOUND':
      return 'fenced';
    case 'NOT_COORDINATOR':
    case 'COORDINATOR_NOT_AVAILABLE':
    case 'UNREACHABLE':
    case 'DISCONNECTED':
    case 'TIMED_OUT':
    case 'PROTOCOL_VIOLATION':
      return 'findCoordinator';
    case 'FENCED_INSTANCE_ID':
    case 'INVALID_GROUP_ID':
    case 'INVALID_SESSION_TIMEOUT':
    case 'INVALID_REQUEST':
    case 'INVALID_REGULAR_EXPRESSION':
    case 'UNSUPPORTED_ASSIGNOR':
    case 'UNSUPPORTED_VERSION':
    case 'UNSUPPORTED_BROKER':
    case 'MISUSE':
    case 'CLOSED':
      return 'fatal';
    case 'GROUP_AUTHORIZATION_FAILED':
    case 'TOPIC_AUTHORIZATION_FAILED':
    case 'CLUSTER_AUTHORIZATION_FAILED':
    case 'SASL_AUTHENTICATION_FAILED':
    case 'GROUP_MAX_SIZE_REACHED':
    case 'INCONSISTENT_GROUP_PROTOCOL':
    case 'UNRELEASED_INSTANCE_ID':
      return 'retrySlowly';
    default:
      return 'retry';
  }
}
