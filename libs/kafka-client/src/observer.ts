import type { KafkaError } from './error.js';

/**
 * Hooks for metrics and tracing.
 *
 * Every callback is optional. Callbacks run synchronously on the hot path and must neither throw nor block.
 */
export interface ClientObserver {
  /** A connection is open, negotiated and authenticated. */
  connected?(nodeId: number, connectionName: string, tookMs: number): void;
  /** An open connection has closed. */
  disconnected?(nodeId: number, connectionName: string, reason: KafkaError): void;
  /** A connection attempt has failed. */
  connectFailed?(nodeId: number, connectionName: string, reason: KafkaError): void;
  /** A request has been handed to the network. */
  requestSent?(api: string, nodeId: number, bytes: number): void;
  /** A response has arrived. `tookMs` runs from sending to decoding. */
  responseReceived?(api: string, nodeId: number, tookMs: number, bytes: number): void;
  /** A request was sent but will get no response. */
  requestFailed?(api: string, nodeId: number, reason: KafkaError): void;
  /** The broker is throttling the client because a quota is exceeded (KIP-219). */
  throttled?(api: string, nodeId: number, throttleTimeMs: number): void;
  /** The cluster metadata has been updated. */
  metadataChanged?(brokers: number, topics: number): void;
  /** A record batch has been sent. */
  batchSent?(topic: string, partition: number, records: number, bytes: number): void;
  /**
   * An attempt to send a batch has ended, with or without a response. `tookMs` runs from sending, and `bytes` is the
   * size as sent. `error` applies to this attempt only: the batch may still be retried.
   */
  batchCompleted?(
    topic: string,
    partition: number,
    records: number,
    bytes: number,
    tookMs: number,
    error: KafkaError | undefined,
  ): void;
  /**
   * A fetch returned batches. `records` is the count from the batch headers, including records below the position.
   * `bytes` is the size on the wire.
   */
  recordsFetched?(topic: string, partition: number, records: number, bytes: number): void;
  /** A group member received a new assignment. */
  rebalanced?(group: string, memberId: string, generation: number, partitions: number): void;
  /** A share consumer acquired records (KIP-932). Offsets without a record are counted too. */
  recordsAcquired?(group: string, topic: string, partition: number, records: number): void;
  /** The result of acknowledging this many offsets is known. */
  recordsAcknowledged?(
    group: string,
    topic: string,
    partition: number,
    records: number,
    error: KafkaError | undefined,
  ): void;
}
