import { KafkaError, type KafkaErrorName, type KafkaErrorOptions } from '../error.js';

/** The partition and offsets that a {@link FetchError} refers to. Unknown values are omitted. */
export interface FetchErrorLocation {
  readonly topic: string;
  readonly partition: number;
  /** The offset that could not be read. */
  readonly position: number;
  /** The offset to seek to in order to skip the unreadable data. */
  readonly nextOffset?: number;
  /** The log's first readable offset and next offset to write, at the time of the error. */
  readonly logStartOffset?: number;
  readonly logEndOffset?: number;
  /** For LOG_TRUNCATED: the offset at which the log diverges from what was read (KIP-320). */
  readonly divergentOffset?: number;
}

/** A partition cannot be read at its position. The error carries the offsets needed to recover. */
export class FetchError extends KafkaError {
  readonly topic: string;
  readonly partition: number;
  readonly position: number;
  readonly nextOffset: number | undefined;
  readonly logStartOffset: number | undefined;
  readonly logEndOffset: number | undefined;
  readonly divergentOffset: number | undefined;

  constructor(
    code: KafkaErrorName,
    location: FetchErrorLocation,
    detail: string,
    options: Omit<KafkaErrorOptions, 'about'> = {},
  ) {
    super(code, detail, { ...options, about: `topic ${location.topic}/${location.partition}` });
    this.name = 'FetchError';
    this.topic = location.topic;
    this.partition = location.partition;
    this.position = location.position;
    this.nextOffset = location.nextOffset;
    this.logStartOffset = location.logStartOffset;
    this.logEndOffset = location.logEndOffset;
    this.divergentOffset = location.divergentOffset;
  }
}
