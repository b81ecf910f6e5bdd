import type { Offset } from '@trunkline/kernel';
import {
  type EncodedRecord,
  headersAt,
  type LogRecord,
  type RecordCursor,
  type RecordHeader,
} from '@trunkline/kafka-records';

/** A record as it is in the log. Its fields are decoded on access, because a claim only copies its bytes. */
export class StoredRecord implements LogRecord, EncodedRecord {
  readonly offset: Offset;
  readonly timestampMs: number;
  readonly bytes: Uint8Array;
  readonly keyFrom: number;
  readonly keyBytes: number;
  readonly end: number;
  readonly #valueFrom: number;
  readonly #valueBytes: number;
  readonly #headersAt: number;

  /** Takes the cursor's current record. `isWrapped` marks a control record of the store, which holds a job or a result. */
  constructor(
    cursor: RecordCursor,
    readonly isWrapped: boolean,
  ) {
    this.offset = cursor.offset;
    this.timestampMs = cursor.timestampMs;
    this.bytes = cursor.bytes;
    this.keyFrom = cursor.keyFrom;
    this.keyBytes = cursor.keyBytes;
    this.end = cursor.end;
    this.#valueFrom = cursor.valueFrom;
    this.#valueBytes = cursor.valueBytes;
    this.#headersAt = cursor.headersAt;
  }

  get key(): Uint8Array | null {
    return this.#view(this.keyFrom, this.keyBytes);
  }

  get value(): Uint8Array | null {
    return this.#view(this.#valueFrom, this.#valueBytes);
  }

  get headers(): readonly RecordHeader[] {
    return headersAt(this.bytes, this.#headersAt);
  }

  #view(from: number, length: number): Uint8Array | null {
    return length < 0 ? null : this.bytes.subarray(from, from + length);
  }
}
