import { ApiError } from '@trunkline/kernel';
import { endTransactionMarkerOf, type RecordBatch } from '@trunkline/kafka-records';
import type { ActiveProducer } from '../log.js';
import { ABORTED_PER_SEGMENT_MAX } from '../transactions/aborted-table.js';
import { TransactionTracker } from '../transactions/transaction-tracker.js';
import type { BatchMetadata, ProducerEntry } from './producer-entry.js';
import { openTransactionsOf, type ProducerSnapshot } from './producer-snapshot.js';
import type { ProducerBudget } from './producer-budget.js';

/** The number of batches retained per producer, which is the Java client's limit on requests in flight. */
export const RETAINED_BATCHES = 5;
/** The limit on producers per log. At the limit, the producers that have been idle longest are evicted. */
export const PRODUCERS_MAX = 100_000;
/** The limit on open transactions per log. Their producers cannot be evicted. */
export const OPEN_TRANSACTIONS_MAX = PRODUCERS_MAX / 2;
const SEQUENCE_MAX = 0x7fff_ffff;

/**
 * The state of the idempotent and transactional producers in a log (KIP-98), derived from its batches. `check`
 * validates a batch without changing anything, and `apply` records a batch that has been appended.
 */
export class ProducerState {
  readonly #entries = new Map<bigint, ProducerEntry>();
  /** A replay may span many segments. The entries that it drops are rebuilt on demand. */
  readonly transactions = new TransactionTracker(2 * ABORTED_PER_SEGMENT_MAX);
  #hasTransactions = false;

  /** @param budget Shared by all logs of a broker. Default: only this log's own limit applies. */
  constructor(private readonly budget?: ProducerBudget) {}

  get size(): number {
    return this.#entries.size;
  }

  /** Whether any producer here is known to have used transactions. */
  get hasTransactions(): boolean {
    return this.#hasTransactions;
  }

  entry(producerId: bigint): Readonly<ProducerEntry> | undefined {
    return this.#entries.get(producerId);
  }

  entries(): Iterable<ProducerEntry> {
    return this.#entries.values();
  }

  restore(entry: ProducerEntry): void {
    if (!this.#entries.has(entry.producerId)) this.budget?.add(this, entry.seenAtMs);
    this.#entries.set(entry.producerId, entry);
  }

  /** Replaces the state with that of a snapshot taken at offset `at`. */
  load({ entries, unreplicated }: ProducerSnapshot, at: number): void {
    this.clear();
    for (const entry of entries) this.restore(entry);
    this.transactions.reset(at, openTransactionsOf(entries), unreplicated);
    this.#hasTransactions = entries.some((entry) => entry.currentTxnStartOffset >= 0 || entry.coordinatorEpoch >= 0);
  }

  clear(): void {
    const { size } = this;
    this.#entries.clear();
    this.budget?.removed(this, size);
    this.transactions.reset(0);
    this.#hasTransactions = false;
  }

  /**
   * Validates a batch from a client or coordinator before it is appended. Returns the original batch's metadata if it
   * is a duplicate. Throws ApiError INVALID_PRODUCER_EPOCH, OUT_OF_ORDER_SEQUENCE_NUMBER, INVALID_TXN_STATE,
   * TRANSACTION_COORDINATOR_FENCED or THROTTLING_QUOTA_EXCEEDED. A coordinator's batch has no sequence to check.
   */
  check(batch: RecordBatch): BatchMetadata | undefined {
    const entry = this.#entries.get(batch.producerId);
    if (this.transactions.openCount >= OPEN_TRANSACTIONS_MAX) checkOpensNoTransaction(batch, entry);
    if (entry === undefined) return undefined; // An unknown producer may start at any sequence.
    const epoch = batch.producerEpoch;
    if (epoch < entry.epoch) {
      throw new ApiError(
        'INVALID_PRODUCER_EPOCH',
        `epoch ${epoch} of ${describeProducer(entry)} is older than ${entry.epoch}`,
      );
    }
    if (batch.isControl) return this.#checkMarker(batch, entry);
    const isSequenced = batch.baseSequence >= 0;
    const duplicate = isSequenced && epoch === entry.epoch ? findDuplicate(entry, batch) : undefined;
    if (duplicate !== undefined) return duplicate;
    if (isSequenced) checkSequence(entry, batch);
    if (entry.currentTxnStartOffset >= 0 && !batch.isTransactional) {
      throw new ApiError(
        'INVALID_TXN_STATE',
        `${describeProducer(entry)} has an open transaction, but the batch is not transactional`,
      );
    }
    return undefined;
  }

  /** Records an appended batch. A follower calls it without `check`, because the leader validated the batch. */
  apply(batch: RecordBatch, nowMs: number): void {
    const entry = this.#entryFor(batch.producerId, nowMs);
    const epoch = batch.producerEpoch;
    entry.seenAtMs = nowMs;
    entry.lastTimestampMs = batch.maxTimestamp;
    if (epoch !== entry.epoch) {
      entry.epoch = epoch;
      entry.batches = [];
    }
    if (batch.isControl) return this.#applyMarker(batch, entry);
    const { baseOffset, lastOffset, baseSequence, lastSequence } = batch;
    if (batch.isTransactional && entry.currentTxnStartOffset < 0) {
      entry.currentTxnStartOffset = baseOffset;
      this.#hasTransactions = true;
      this.transactions.wrote(entry.producerId, baseOffset);
    }
    if (baseSequence < 0) return;
    if (entry.batches.length === RETAINED_BATCHES) entry.batches.shift();
    entry.batches.push({
      firstSequence: baseSequence,
      lastSequence,
      firstOffset: baseOffset,
      lastOffset,
      timestampMs: batch.maxTimestamp,
    });
  }

  /** Removes the producers that have been idle for `expirationMs` and have no open transaction. */
  expire(nowMs: number, expirationMs: number): void {
    for (const entry of this.#entries.values()) {
      if (entry.currentTxnStartOffset < 0 && nowMs - entry.seenAtMs >= expirationMs) {
        this.#remove(entry);
      }
    }
  }

  /**
   * Removes up to `count` producers without an open transaction, longest idle first. If most producers wrote only one
   * batch, those are removed first, so that a flood of one-off producers does not displace established ones.
   */
  evict(count: number): void {
    const idle = [...this.#entries.values()].filter(({ currentTxnStartOffset }) => currentTxnStartOffset < 0);
    const oneOff = idle.filter(({ batches }) => batches.length <= 1);
    const candidates = oneOff.length >= Math.max(count, idle.length / 2) ? oneOff : idle;
    candidates.sort((left, right) => left.seenAtMs - right.seenAtMs);
    for (const entry of candidates.slice(0, count)) this.#remove(entry);
  }

  active(): ActiveProducer[] {
    return [...this.#entries.values()].map((entry) => ({
      producerId: entry.producerId,
      producerEpoch: entry.epoch,
      lastSequence: entry.batches.at(-1)?.lastSequence ?? -1,
      lastTimestampMs: entry.lastTimestampMs,
      coordinatorEpoch: entry.coordinatorEpoch,
      currentTxnStartOffset: entry.currentTxnStartOffset,
    }));
  }

  #checkMarker(batch: RecordBatch, entry: ProducerEntry): undefined {
    const marker = endTransactionMarkerOf(batch);
    if (marker !== undefined && marker.coordinatorEpoch < entry.coordinatorEpoch) {
      throw new ApiError(
        'TRANSACTION_COORDINATOR_FENCED',
        `coordinator epoch ${marker.coordinatorEpoch} in the marker for ${describeProducer(entry)} is older than ${entry.coordinatorEpoch}`,
      );
    }
    return undefined;
  }

  #applyMarker(batch: RecordBatch, entry: ProducerEntry): void {
    const marker = endTransactionMarkerOf(batch);
    if (marker === undefined) return;
    entry.coordinatorEpoch = marker.coordinatorEpoch;
    entry.currentTxnStartOffset = -1;
    this.#hasTransactions = true;
    this.transactions.ended(entry.producerId, batch.lastOffset, marker.type === 'ABORT');
  }

  #entryFor(producerId: bigint, nowMs: number): ProducerEntry {
    let entry = this.#entries.get(producerId);
    if (entry === undefined) {
      // Evict a tenth at a time, so that a full table does not cost a pass for each batch.
      if (this.#entries.size >= PRODUCERS_MAX) this.evict(PRODUCERS_MAX / 10);
      this.budget?.add(this, nowMs);
      entry = {
        producerId,
        epoch: -1,
        coordinatorEpoch: -1,
        currentTxnStartOffset: -1,
        lastTimestampMs: -1,
        seenAtMs: nowMs,
        batches: [],
      };
      this.#entries.set(producerId, entry);
    }
    return entry;
  }

  #remove({ producerId }: ProducerEntry): void {
    this.#entries.delete(producerId);
    this.budget?.removed(this, 1);
  }
}

function checkOpensNoTransaction(batch: RecordBatch, entry: ProducerEntry | undefined): void {
  if (!batch.isTransactional || batch.isControl || (entry?.currentTxnStartOffset ?? -1) >= 0) return;
  throw new ApiError('THROTTLING_QUOTA_EXCEEDED', `the partition has ${OPEN_TRANSACTIONS_MAX} open transactions`);
}

function findDuplicate({ batches }: ProducerEntry, batch: RecordBatch): BatchMetadata | undefined {
  const { baseSequence, lastSequence } = batch;
  return batches.findLast((mark) => mark.firstSequence === baseSequence && mark.lastSequence === lastSequence);
}

function checkSequence(entry: ProducerEntry, batch: RecordBatch): void {
  const first = batch.baseSequence;
  if (batch.producerEpoch !== entry.epoch) {
    if (first === 0 || entry.epoch < 0) return;
    throw outOfOrder(entry, `the first sequence of epoch ${batch.producerEpoch} is ${first}, not 0`);
  }
  const last = entry.batches.at(-1)?.lastSequence;
  if (last === undefined) {
    // The log has only a marker for this epoch, so the sequence restarts.
    if (first !== 0)
      throw outOfOrder(entry, `the first sequence after a marker of epoch ${entry.epoch} is ${first}, not 0`);
    return;
  }
  const expected = last === SEQUENCE_MAX ? 0 : last + 1;
  if (first !== expected) throw outOfOrder(entry, `got sequence ${first}, expected ${expected}`);
}

function outOfOrder(entry: ProducerEntry, problem: string): ApiError {
  return new ApiError('OUT_OF_ORDER_SEQUENCE_NUMBER', `${describeProducer(entry)}: ${problem}`);
}

function describeProducer({ producerId }: ProducerEntry): string {
  return `producer ${producerId}`;
}
