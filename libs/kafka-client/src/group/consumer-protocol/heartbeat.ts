import type { TopicPartition } from '../../topic-partition.js';

/** The heartbeat of a consumer-protocol member (KIP-848), which also joins, acknowledges and leaves. */
export interface HeartbeatParams {
  readonly memberId: string;
  /** 0 joins, -1 leaves, and -2 leaves temporarily (static members). */
  readonly epoch: number;
  /** Sends every field: when joining, and when the last request may not have arrived. */
  readonly isFull: boolean;
  /** The owned partitions, or null if unchanged. Sending them acknowledges a new assignment. */
  readonly owned: readonly TopicPartition[] | null;
  readonly timeoutMs: number;
}

/** A successful response. Error codes become `failed` inputs. */
export interface HeartbeatResult {
  /** Set by older brokers, which generate member IDs themselves; null if unchanged. */
  readonly memberId: string | null;
  readonly epoch: number;
  /** The heartbeat interval that the broker requests. */
  readonly heartbeatMs: number;
  /** null if unchanged. */
  readonly assigned: readonly TopicPartition[] | null;
  /** Whether every topic ID in the assignment was resolved. The missing topics follow in a later response. */
  readonly isComplete: boolean;
}
