import type { KafkaError } from '../error.js';

/** Receives the batches of call frames that a connection carries after OpenCalls. */
export interface BatchListener {
  /** `batch` has no size prefix. Throws a KafkaError if it is malformed, which closes the connection. */
  received(batch: Uint8Array): void;
  /** A login has ended, so batches may be written again. */
  writable(): void;
  ended(reason: KafkaError): void;
}

/** Writes batches of call frames to a connection, outside the order of its requests. */
export interface BatchSink {
  /** Nothing may be written during a login. */
  isWritable(): boolean;
  pendingBytes(): number;
  write(chunks: readonly Uint8Array[]): void;
  /** See `Link.flush`. */
  flush(): void;
  /** The broker reads nothing for this long, so its responses are not overdue. */
  throttle(throttleMs: number): void;
}
