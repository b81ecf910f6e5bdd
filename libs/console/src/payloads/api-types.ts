/** A payload that can be shown. JSON stays text, because parsing it would round integers above 2^53. */
export interface PayloadContent {
  /** `json` is indented. `hex` has two digits for each byte and no separators. */
  readonly format: 'json' | 'text' | 'hex';
  readonly text: string;
  /** The size of the stored payload. */
  readonly bytes: number;
  /** Whether `text` holds only the beginning. */
  readonly isTruncated: boolean;
  /** The protobuf message type, if `text` is the JSON form of a binary payload. */
  readonly decodedAs?: string;
  /** Why the payload is not shown in the format that its content type or contract names. */
  readonly note?: string;
}

export type PayloadView =
  | PayloadContent
  /** A null value, which deletes its key. */
  | { readonly format: 'tombstone' }
  /** A request or reply without a value. */
  | { readonly format: 'undefined' }
  /** The job store no longer keeps the job's payload, or the dead letter is closed permanently. */
  | { readonly format: 'hidden'; readonly reason: string }
  /** The payload is in a claim store, which the console does not read. */
  | { readonly format: 'claim'; readonly key: string; readonly bytes?: number; readonly sha256: string };

/** A key or header value. */
export interface BytesView {
  readonly text: string;
  /** Set if the bytes are not UTF-8. `text` then has two hexadecimal digits for each byte. */
  readonly isHex?: true;
  readonly isTruncated?: true;
}

export interface HeaderView extends BytesView {
  readonly name: string;
}

export type MessageKind = 'event' | 'job' | 'delayed' | 'request' | 'reply' | 'dead-letter' | 'message';

/** What a list shows of a stored message. */
export interface MessageSummary {
  readonly channel: string;
  readonly partition: number;
  readonly offset: number;
  readonly timestampMs: number;
  readonly kind: MessageKind;
  /** The kind of an event within its topic. */
  readonly eventKind?: string;
  /** The version of the payload. Absent for version 1. */
  readonly version?: number;
  /** `ce_id`, or the correlation id of a request or reply. Messages of other clients may have none. */
  readonly id?: string;
  readonly key: BytesView | null;
  /** The beginning of the payload, on one line. */
  readonly preview: string;
  /** The size of the stored value. */
  readonly bytes: number;
}

/** A stored message in full. */
export interface MessageView extends MessageSummary {
  /** The name of its announced contract. */
  readonly contract?: string;
  readonly contentType?: string;
  readonly headers: readonly HeaderView[];
  /** How many headers are left out of `headers`. */
  readonly omittedHeaders: number;
  readonly payload: PayloadView;
}
