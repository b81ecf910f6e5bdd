import { invariant, takeFirst } from '@trunkline/kernel';
import type { KafkaError } from '../error.js';
import { type ProducerBatch, sequenceAfter } from './batch.js';
import { IDEMPOTENT_IN_FLIGHT_MAX } from './producer-options.js';

/** A producer's ID and epoch (KIP-98). */
export interface ProducerIdentity {
  readonly producerId: bigint;
  readonly producerEpoch: number;
}

/** The identity of a non-idempotent producer, whose retries can write duplicates. */
export const NO_IDENTITY: ProducerIdentity = { producerId: -1n, producerEpoch: -1 };

/** The highest epoch of a producer ID (KIP-360). */
export const EPOCH_MAX = 32_766;

/**
 * The queued and in-flight batches of one partition, in order.
 *
 * `sent` holds the incomplete batches that were sent at least once, by sequence. `waiting` holds those never sent, and
 * only its last batch accepts records. These rules preserve the order of an idempotent producer:
 *
 * - A new batch is sent only while no earlier batch awaits a retry, and only the first such batch is retried.
 * - The first batch under an identity is sent alone. A broker without state for a producer accepts any first sequence,
 *   so a second batch could be written although the first was lost.
 * - Likewise, a new leader gets only the oldest batch until it has acknowledged one. It has no state for the producer if
 *   retention deleted the producer's records before it replicated them.
 * - At most 5 batches are sent from the oldest incomplete one on, counting those acknowledged meanwhile. Brokers
 *   remember only the last 5 and would not recognize the retry of an older one. Its response can be missing while
 *   later ones arrive, if an unresponsive leader had replicated it to the current leader.
 * - An epoch bump (KIP-360) waits until nothing is in flight, so an old response cannot be applied to a renumbered
 *   batch.
 * - A sequence is reused only if no log can hold the batch. A former leader returns NOT_LEADER_OR_FOLLOWER for batches
 *   that are in its log. If it leads again they are committed, and another batch with that sequence would be dropped as
 *   a duplicate.
 */
export class PartitionWriter {
  readonly sent: ProducerBatch[] = [];
  readonly waiting: ProducerBatch[] = [];
  identity: ProducerIdentity = NO_IDENTITY;
  nextSequence = 0;
  /** Whether a batch has been acknowledged under this identity. */
  isKnown = false;
  /** Once nothing is in flight, sequences must restart under a bumped epoch. */
  needsNewEpoch = false;
  /** Sequences may restart under the same epoch, because the log has lost the producer's state. */
  mayRestart = false;
  /** Nothing is sent before this time, except to a leader with a later epoch than the one that failed. */
  notBeforeMs = 0;
  failedEpoch = -1;
  /** The most attempts that a batch has failed since the last one was written. */
  failures = 0;
  /** The latest failed attempt since a batch was written. It also explains the batches that had to wait. */
  lastFailure: { readonly error: KafkaError; readonly atMs: number } | undefined;
  inFlight = 0;
  /** The offset after the last acknowledged record; shows whether deletion explains UNKNOWN_PRODUCER_ID. */
  lastAckedOffset = -1;
  /** Lowered when a broker rejects a batch as too large. */
  maxBatchBytes = Infinity;
  /** The request that carries its latest batch. A request holds only one batch per partition. */
  lastRequest: object | undefined;
  /** A transactional partition's sequence gaps are resolved by ending the transaction. */
  isTransactional = false;
  /** Whether the partition has been added to the open transaction. Always true without transactions. */
  isInTransaction = true;
  /** Whether it is in the list of partitions that may have something to send. */
  isReady = false;
  /** The number of distinct batches sent under this identity. */
  #sendCount = 0;
  /** The leader epoch of the batch that was acknowledged last. */
  #ackedEpoch: number | undefined;

  constructor(
    readonly topic: string,
    readonly partition: number,
    private readonly isIdempotent: boolean,
  ) {}

  get isEmpty(): boolean {
    return this.sent.length === 0 && this.waiting.length === 0;
  }

  get about(): string {
    return `topic ${this.topic}/${this.partition}`;
  }

  /**
   * Whether a batch that may have been written follows a sequence gap. Under a new epoch it could be written twice, so
   * it is first retried with its own sequence. The broker then has it, accepts it, or confirms the gap, in which case
   * nothing after the gap was written.
   */
  get isUnresolved(): boolean {
    return this.needsNewEpoch && !this.isTransactional && this.sent.some(({ isUncertain }) => isUncertain);
  }

  /** Records that none of the batches awaiting a retry was written. */
  resolve(): void {
    for (const batch of this.sent) batch.isUncertain = false;
  }

  /** Returns the batch to send next, if any. The caller still checks backoff, leader and in-flight limits. */
  next(): ProducerBatch | undefined {
    if (!this.isInTransaction) return undefined;
    if (this.needsNewEpoch) return this.inFlight === 0 && this.isUnresolved ? this.sent[0] : undefined;
    if (!this.isIdempotent) return this.sent.find((batch) => !batch.isInFlight) ?? this.waiting[0];
    const [first] = this.sent;
    if (first !== undefined && !first.isInFlight) return first;
    for (let at = 1; at < this.sent.length; at++) if (!this.sent[at]!.isInFlight) return undefined;
    const most = this.isKnown ? IDEMPOTENT_IN_FLIGHT_MAX : 1;
    return this.#sinceOldest() < most ? this.waiting[0] : undefined;
  }

  /** Whether the batch returned by `next` must wait for earlier ones, because the leader of this epoch is new. */
  awaitsLeader(batch: ProducerBatch, leaderEpoch: number): boolean {
    return this.isIdempotent && batch !== (this.sent[0] ?? batch) && leaderEpoch !== (this.#ackedEpoch ?? leaderEpoch);
  }

  /** The number of batches sent from the oldest incomplete one on, including it. */
  #sinceOldest(): number {
    const [oldest] = this.sent;
    return oldest === undefined ? 0 : this.#sendCount - oldest.sendOrder + 1;
  }

  /** Records that the batch returned by `next` is being sent. */
  markSent(batch: ProducerBatch): void {
    if (batch.attempts === 0 && this.waiting[0] === batch) {
      takeFirst(this.waiting);
      this.sent.push(batch);
      batch.sendOrder = ++this.#sendCount;
    }
    if (this.isIdempotent && batch.baseSequence < 0) {
      batch.baseSequence = this.nextSequence;
      this.nextSequence = sequenceAfter(this.nextSequence, batch.recordCount);
    }
    batch.attempts += 1;
    batch.isInFlight = true;
    batch.wasRenumbered = false;
    this.inFlight += 1;
  }

  /** Records that an attempt has ended, with a response or a disconnect. */
  markAttemptEnded(batch: ProducerBatch): void {
    invariant(batch.isInFlight, 'each attempt of a batch ends exactly once');
    batch.isInFlight = false;
    this.inFlight -= 1;
  }

  /** Records that the batch was written. */
  written(batch: ProducerBatch, nextOffset: number): void {
    this.#remove(batch);
    this.failures = 0;
    this.lastFailure = undefined;
    this.notBeforeMs = 0;
    this.isKnown = true;
    this.#ackedEpoch = batch.leaderEpoch;
    if (nextOffset > this.lastAckedOffset) this.lastAckedOffset = nextOffset;
  }

  /**
   * Removes a batch that failed or whose outcome is unknown. Its sequence numbers are reused if no log can have seen
   * them. Otherwise they leave a gap, and sequences must restart under a new epoch.
   */
  dropped(batch: ProducerBatch): void {
    const isLast = this.sent.at(-1) === batch;
    if (this.#remove(batch) && batch.baseSequence >= 0 && this.isIdempotent) {
      if (isLast && !batch.isUncertain) this.nextSequence = batch.baseSequence;
      else this.needsNewEpoch = true;
    }
  }

  /** Whether a sequence error is explained by an earlier batch that has not arrived, or by renumbering. */
  isExplained(batch: ProducerBatch): boolean {
    return batch.wasRenumbered || this.needsNewEpoch || this.sent[0] !== batch;
  }

  /** Replaces a sent batch with its parts. Later sequences are unchanged. */
  replace(batch: ProducerBatch, parts: readonly ProducerBatch[]): void {
    const at = this.sent.indexOf(batch);
    invariant(at >= 0, 'only a sent batch is split');
    for (const part of parts) {
      part.attempts = batch.attempts;
      part.sendOrder = batch.sendOrder;
    }
    this.sent.splice(at, 1, ...parts);
  }

  /**
   * Restarts at sequence 0. Nothing may be in flight. `isKnown` says that brokers enforce this identity's first
   * sequence.
   */
  begin(identity: ProducerIdentity, isKnown = false): void {
    invariant(this.inFlight === 0, 'sequences restart only while nothing is in flight');
    this.identity = identity;
    this.nextSequence = 0;
    this.isKnown = isKnown;
    this.needsNewEpoch = false;
    this.mayRestart = false;
    this.#sendCount = 0;
    for (const batch of this.sent) {
      batch.sendOrder = ++this.#sendCount;
      batch.baseSequence = this.nextSequence;
      batch.wasRenumbered = true;
      this.nextSequence = sequenceAfter(this.nextSequence, batch.recordCount);
    }
  }

  #remove(batch: ProducerBatch): boolean {
    if (this.sent[0] === batch) return takeFirst(this.sent) !== undefined;
    const at = this.sent.indexOf(batch);
    if (at >= 0) return this.sent.splice(at, 1).length > 0;
    const waitsAt = this.waiting.indexOf(batch);
    if (waitsAt >= 0) this.waiting.splice(waitsAt, 1);
    return false;
  }
}
