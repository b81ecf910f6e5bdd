import type { Uuid } from '@trunkline/kernel';
import type { LogRecord, RecordHeader } from '@trunkline/kafka-records';
import type { KafkaError } from '../error.js';

/**
 * How a record is acknowledged (KIP-932, KIP-1222): `accept` completes it, `release` makes it available to any member,
 * `reject` discards it, and `renew` extends its lock. A renewed record still needs one of the other three.
 */
export type AcknowledgeType = 'accept' | 'release' | 'reject' | 'renew';

/** The wire codes of the types. 0 marks an offset without a record. */
export const ACKNOWLEDGE = { gap: 0, accept: 1, release: 2, reject: 3, renew: 4 } as const;
/** The type names by wire code. */
export const ACKNOWLEDGE_NAMES = ['gap', 'accept', 'release', 'reject', 'renew'] as const;

/** An inclusive range of offsets with the same acknowledgement. */
export interface AcknowledgedRange {
  readonly firstOffset: number;
  readonly lastOffset: number;
  readonly type: (typeof ACKNOWLEDGE_NAMES)[number];
}

/** The result of one request's acknowledgements for one partition. */
export interface AcknowledgeResult {
  readonly topic: string;
  readonly partition: number;
  readonly ranges: readonly AcknowledgedRange[];
  /** Undefined if the broker accepted them all. INVALID_RECORD_STATE means that a lock had expired. */
  readonly error: KafkaError | undefined;
}

/** A share consumer's state for one partition. Its identity is stable, and the consumer's options bound `held`. */
export interface SharePartition {
  readonly topicId: Uuid;
  readonly topic: string;
  readonly partition: number;
  /** Delivered records without a final acknowledgement, by offset. */
  readonly held: Map<number, Held>;
}

/** A record that the caller holds. */
export interface Held {
  readonly record: ShareRecord;
  readonly nodeId: number;
  /** The share session in which it was acquired. The lock does not survive into a later session. */
  readonly generation: number;
  /** When its lock expires, on the client's monotonic clock. */
  lockedUntilMs: number;
}

/**
 * A record that this member has acquired. No other member gets it until the lock ends.
 *
 * Key, value and headers are views of the broker's response, so copy them before you keep or change them.
 */
export class ShareRecord {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  /** Epoch milliseconds; -1 if the record has no timestamp. */
  readonly timestampMs: number;
  readonly key: Uint8Array | null;
  /** null is a tombstone. */
  readonly value: Uint8Array | null;
  readonly headers: readonly RecordHeader[];
  /** How often the record has been delivered, including this time. The group limits this, by default to 5. */
  readonly deliveryCount: number;
  readonly #from: SharePartition;

  constructor(from: SharePartition, record: LogRecord, deliveryCount: number) {
    this.topic = from.topic;
    this.partition = from.partition;
    this.offset = record.offset;
    this.timestampMs = record.timestampMs;
    this.key = record.key;
    this.value = record.value;
    this.headers = record.headers;
    this.deliveryCount = deliveryCount;
    this.#from = from;
  }

  /** Returns the partition state that a record belongs to. */
  static partitionOf(record: ShareRecord): SharePartition {
    return record.#from;
  }
}
