import type { KafkaError } from '../error.js';

/** A record header. Keys need not be unique. */
export interface ProducerHeader {
  readonly key: string;
  readonly value: Uint8Array | null;
}

/** A record to send. Its bytes are copied before `send` returns, so the caller may reuse them. */
export interface ProducerRecord {
  readonly topic: string;
  /** Default: chosen by the key's hash. Keyless records that are sent together go to the same partition. */
  readonly partition?: number | undefined;
  /** A string is sent as UTF-8. */
  readonly key?: Uint8Array | string | null;
  /** A string is sent as UTF-8. null or undefined is a tombstone. */
  readonly value?: Uint8Array | string | null;
  readonly headers?: readonly ProducerHeader[];
  /** Epoch milliseconds. Default: now. */
  readonly timestampMs?: number;
}

/** Where a record was written. */
export interface RecordMetadata {
  readonly topic: string;
  readonly partition: number;
  /** -1 if not reported: with `acks` 0, and for a duplicate whose offset the broker no longer remembers. */
  readonly offset: number;
  /** The record's own timestamp, or the broker's if the topic uses LogAppendTime. */
  readonly timestampMs: number;
}

/**
 * Reports a record's outcome, exactly once. With an error, unknown numbers are -1.
 *
 * It is called in the tick in which the response arrives, or synchronously inside `enqueue` if the record is rejected
 * immediately. It must not throw.
 */
export type SendCallback = (
  error: KafkaError | undefined,
  partition: number,
  offset: number,
  timestampMs: number,
  /** A job store has confirmed that the record became a job. */
  isJobAdded?: boolean,
) => void;
