import { type Offset, retainHiddenClass } from '@trunkline/kernel';
import {
  EMPTY_CURSOR,
  type LogRecord,
  NamedHeaders,
  type RecordCursor,
  type RecordHeader,
  headersAt,
} from '@trunkline/kafka-records';

/**
 * A fetched record. Each access to `key`, `value` or `headers` creates new views.
 *
 * The views share memory with the whole fetch response, so retaining a record retains that response. Copy what you
 * keep.
 */
export class FetchedRecord implements LogRecord {
  readonly offset: Offset;
  readonly timestampMs: number;
  readonly #bytes: Uint8Array;
  readonly #keyFrom: number;
  readonly #keyBytes: number;
  readonly #valueFrom: number;
  readonly #valueBytes: number;
  readonly #headersAt: number;
  readonly #end: number;

  constructor(
    readonly topic: string,
    readonly partition: number,
    cursor: RecordCursor,
  ) {
    this.offset = cursor.offset;
    this.timestampMs = cursor.timestampMs;
    this.#bytes = cursor.bytes;
    this.#keyFrom = cursor.keyFrom;
    this.#keyBytes = cursor.keyBytes;
    this.#valueFrom = cursor.valueFrom;
    this.#valueBytes = cursor.valueBytes;
    this.#headersAt = cursor.headersAt;
    this.#end = cursor.end;
  }

  get key(): Uint8Array | null {
    return this.#keyBytes < 0 ? null : this.#bytes.subarray(this.#keyFrom, this.#keyFrom + this.#keyBytes);
  }

  /** null is a tombstone, which differs from an empty value. */
  get value(): Uint8Array | null {
    return this.#valueBytes < 0 ? null : this.#bytes.subarray(this.#valueFrom, this.#valueFrom + this.#valueBytes);
  }

  /** The value's length in bytes, or -1 for null. Does not create a view. */
  get valueBytes(): number {
    return this.#valueBytes;
  }

  get headers(): readonly RecordHeader[] {
    return headersAt(this.#bytes, this.#headersAt);
  }

  /** The headers, for looking up a few of them by name. */
  get headersByName(): NamedHeaders {
    return new NamedHeaders(this.#bytes, this.#headersAt, this.#end);
  }
}

retainHiddenClass(new FetchedRecord('', 0, EMPTY_CURSOR));
