import type { Delivery, OutgoingMessage, PendingRetry } from '@trunkline/bus/engine';
import { KafkaError } from '@trunkline/kafka-client';
import type { Clock } from '@trunkline/kernel';
import type { PartitionProducer } from './partition-producer.js';

/** A transaction holds at most this many handled messages, and as many may wait for the next one. */
export const MAX_BATCH_MESSAGES = 256;
/** Handlers wait once the sends for the next transaction have this size. */
export const MAX_BATCH_BYTES = 1_048_576;
/**
 * Handlers wait for a transaction that has been in flight for this long. Handlers that never yield would otherwise keep
 * the event loop from completing it.
 */
const MAX_RUN_AHEAD_MS = 100;

/** A change of the group's offset, with the sends that must become visible with it. */
export interface PendingCommit {
  /** The offset to commit. */
  offset: number;
  readonly sends: readonly OutgoingMessage[];
  readonly bytes: number;
  /** The handled message. Absent if only the offset or the retry is committed. */
  readonly delivery?: Delivery;
  readonly retry?: PendingRetry;
}

/**
 * Called when the broker rejects a send of `culprit`. That commit and the `later` ones have been removed from the
 * queue, uncommitted.
 */
export type SendRejected = (culprit: PendingCommit, later: readonly PendingCommit[]) => void;

/**
 * Commits the handled messages of one partition in order. A transaction starts as soon as there is something to commit,
 * and whatever finishes meanwhile shares the next one. A failed transaction is repeated from the buffered sends, so no
 * handler runs again.
 */
export class CommitQueue {
  /** Oldest first. It starts with the commits of the transaction in flight. */
  readonly #pending: PendingCommit[] = [];
  #waitingCount = 0;
  #waitingBytes = 0;
  /** Halved while a rejected send is being located. */
  #batchLimit = MAX_BATCH_MESSAGES;
  #inFlight: Promise<void> | undefined;
  #startedMs = 0;
  #isStopped = false;

  constructor(
    private readonly producer: PartitionProducer,
    private readonly clock: Clock,
    private readonly sendRejected: SendRejected,
  ) {}

  /** The number of commits that are in flight or waiting. */
  get size(): number {
    return this.#pending.length;
  }

  /** How long the current transaction has been in flight; 0 if there is none. */
  get inFlightMs(): number {
    return this.#inFlight === undefined ? 0 : this.clock.monotonicMs() - this.#startedMs;
  }

  add(commit: PendingCommit): void {
    this.#pending.push(commit);
    this.#waitingCount += 1;
    this.#waitingBytes += commit.bytes;
    if (this.#inFlight === undefined) this.#startNext();
  }

  /** Resolves when the next handler may start. Returns undefined if it may start now. */
  capacity(): Promise<void> | undefined {
    const isFull = this.#waitingCount >= MAX_BATCH_MESSAGES || this.#waitingBytes >= MAX_BATCH_BYTES;
    if (!isFull && this.inFlightMs < MAX_RUN_AHEAD_MS) return undefined;
    return this.#inFlight?.then(() => this.capacity());
  }

  /** Resolves when nothing is in flight: everything is committed, was rejected, or the producer is closed. */
  async flush(): Promise<void> {
    while (this.#inFlight !== undefined) await this.#inFlight;
  }

  /**
   * Call this when the log was truncated at `offset`. Committing a later offset would skip the messages that replace
   * the lost ones.
   */
  truncate(offset: number): void {
    for (const commit of this.#pending) commit.offset = Math.min(commit.offset, offset);
  }

  #startNext(): void {
    this.#inFlight = undefined;
    if (this.#pending.length === 0 || this.#isStopped) return;
    const batch = this.#pending.slice(0, this.#batchLimit);
    const waiting = this.#pending.slice(batch.length);
    this.#waitingCount = waiting.length;
    this.#waitingBytes = waiting.reduce((sum, { bytes }) => sum + bytes, 0);
    this.#startedMs = this.clock.monotonicMs();
    this.#inFlight = this.#commit(batch)
      .catch(() => void (this.#isStopped = true)) // The partition was revoked.
      .then(() => this.#startNext());
  }

  async #commit(batch: readonly PendingCommit[]): Promise<void> {
    const producer = await this.producer.ready();
    const last = batch.at(-1)!;
    let offset: number | undefined;
    try {
      producer.beginTransaction();
      await this.producer.send(
        producer,
        batch.flatMap(({ sends }) => sends),
      );
      offset = last.offset;
      await this.producer.commit(producer, offset, last.retry);
    } catch (reason) {
      if (offset === undefined && isAboutSend(reason)) return await this.#locateRejectedSend(batch);
      if (!(await this.producer.recover(reason, offset ?? last.offset))) return;
    }
    this.#pending.splice(0, batch.length);
    this.#batchLimit = Math.min(MAX_BATCH_MESSAGES, 2 * this.#batchLimit);
  }

  /** One rejected send fails the others of its transaction with the same error, so the batch is bisected. */
  async #locateRejectedSend(batch: readonly PendingCommit[]): Promise<void> {
    await this.producer.discard();
    this.#batchLimit = Math.ceil(batch.length / 2);
    if (batch.length > 1) return;
    this.#batchLimit = MAX_BATCH_MESSAGES;
    const [culprit, ...later] = this.#pending.splice(0);
    this.sendRejected(culprit!, later);
  }
}

/** Whether the broker rejected a record or its topic, so that repeating the transaction cannot help. */
function isAboutSend(reason: unknown): boolean {
  return (
    reason instanceof KafkaError &&
    reason.is(
      'MESSAGE_TOO_LARGE',
      'RECORD_LIST_TOO_LARGE',
      'INVALID_RECORD',
      'INVALID_TIMESTAMP',
      'INVALID_TOPIC_EXCEPTION',
      'TOPIC_AUTHORIZATION_FAILED',
      'UNKNOWN_TOPIC_OR_PARTITION',
    )
  );
}
