import { ApiError, invariant } from '@trunkline/kernel';
import { ACKNOWLEDGE_TYPE, type Acknowledgement } from './acknowledgements.js';
import { type DeliveryRun, DeliveryRuns } from './delivery-runs.js';
import {
  DELIVERY_STATE,
  type DeliveryState,
  INT32_MAX,
  type ShareProgress,
  type StateBatch,
  isFinished,
} from './state-batches.js';

const { available, acquired, acknowledged, archived } = DELIVERY_STATE;

/** The group configs that a share partition follows. */
export interface SharePartitionConfig {
  /** share.record.lock.duration.ms */
  readonly lockDurationMs: number;
  /** share.delivery.count.limit */
  readonly deliveryCountLimit: number;
  /** share.partition.max.record.locks: the distance from the start offset within which records are delivered. */
  readonly recordLocksMax: number;
}

/** Consecutive offsets, inclusive, that have been delivered equally often. */
export interface OffsetRange {
  readonly first: number;
  readonly last: number;
  readonly deliveryCount: number;
}

/** Counts of records by what happened to them. Several partitions may add to one object. */
export interface DeliveryCounters {
  acquired: number;
  accepted: number;
  released: number;
  rejected: number;
  renewed: number;
  /** Their lock expired. */
  expired: number;
  /** They were archived because they reached the delivery limit. */
  exhausted: number;
}

export function newDeliveryCounters(): DeliveryCounters {
  return { acquired: 0, accepted: 0, released: 0, rejected: 0, renewed: 0, expired: 0, exhausted: 0 };
}

/**
 * The delivery state of one partition for one share group (KIP-932). It is a pure state machine without a clock or I/O.
 *
 * It enforces that a record has at most one lock, and that only the holder of the lock finishes it. It does not choose
 * which records to deliver: a `RecordSelector` does. Changes take effect immediately, and `takeChanges` returns those
 * that must be stored. Locks are not stored.
 */
export class SharePartition {
  readonly #runs: DeliveryRuns;
  #finishedCount = 0;
  #hasChanges = false;
  #logStartOffset = 0;
  /** No offset before this one is available. It saves scanning the locked runs for each fetch. */
  #availableFrom = 0;
  #nextExpiryMs = Infinity;

  constructor(
    stored: Pick<ShareProgress, 'startOffset' | 'stateBatches'>,
    public config: SharePartitionConfig,
    private readonly counters: DeliveryCounters = newDeliveryCounters(),
  ) {
    this.#runs = new DeliveryRuns(stored.startOffset);
    for (const { firstOffset, lastOffset, deliveryState, deliveryCount } of stored.stateBatches) {
      this.#runs.update(firstOffset, lastOffset, (run) => {
        run.state = deliveryState === acknowledged ? acknowledged : isFinished(deliveryState) ? archived : available;
        run.deliveryCount = deliveryCount;
        if (run.state !== available) this.#finishedCount += lengthOf(run);
      });
    }
    this.#finishedCount -= this.startOffset - stored.startOffset;
  }

  /** The first unfinished offset. */
  get startOffset(): number {
    return this.#runs.start;
  }

  /** No offset from this one on has been delivered. */
  get endOffset(): number {
    return this.#runs.end;
  }

  /** The state from `startOffset` to `endOffset`. */
  get runs(): readonly Readonly<DeliveryRun>[] {
    return this.#runs.all;
  }

  /** No lock expires before this monotonic time. Infinity if `expireLocks` need not be called. */
  get nextExpiryMs(): number {
    return this.#nextExpiryMs;
  }

  /** Whether `takeChanges` has anything to store. */
  get hasChanges(): boolean {
    return this.#hasChanges;
  }

  /** The first available offsets at or after `from`. After the last run, that range has no end. */
  nextAvailable(from = 0): OffsetRange {
    const runs = this.#runs.all;
    const offset = Math.max(from, this.#availableFrom);
    let at = this.#runs.indexOf(offset);
    while (at < runs.length && runs[at]!.state !== available) at++;
    const run = runs[at];
    const first = Math.max(offset, run?.first ?? this.endOffset);
    if (from <= this.#availableFrom) this.#availableFrom = first;
    return { first, last: run?.last ?? Infinity, deliveryCount: run?.deliveryCount ?? 0 };
  }

  /** Locks available records for a member, and counts the delivery. */
  acquire(memberId: string, first: number, last: number, nowMs: number): void {
    invariant(first >= this.startOffset, 'a finished record is not acquired');
    const deadlineMs = this.#newDeadline(nowMs);
    this.#runs.update(first, last, (run) => {
      invariant(run.state === available, 'only available records are acquired');
      run.state = acquired;
      run.owner = memberId;
      run.deadlineMs = deadlineMs;
      run.deliveryCount += 1;
    });
    this.counters.acquired += last - first + 1;
  }

  /**
   * Applies all acknowledgements or none. Records that have been deleted from the log are ignored.
   *
   * @throws {ApiError} INVALID_RECORD_STATE if the member does not hold the lock of a record; INVALID_REQUEST if it
   *   holds locks and names an offset that was never delivered.
   */
  acknowledge(memberId: string, acknowledgements: readonly Acknowledgement[], nowMs: number): void {
    this.expireLocks(nowMs);
    for (const { first, last } of acknowledgements) this.#requireLocks(memberId, first, last);
    const { counters } = this;
    for (const { first, last, type } of acknowledgements) {
      this.#update(first, last, (run) => {
        if (type === ACKNOWLEDGE_TYPE.renew) {
          run.deadlineMs = this.#newDeadline(nowMs);
          counters.renewed += lengthOf(run);
        } else if (type === ACKNOWLEDGE_TYPE.release) {
          this.#release(run);
          counters.released += lengthOf(run);
        } else {
          this.#unlock(run, type === ACKNOWLEDGE_TYPE.accept ? acknowledged : archived);
          if (type === ACKNOWLEDGE_TYPE.accept) counters.accepted += lengthOf(run);
          else if (type === ACKNOWLEDGE_TYPE.reject) counters.rejected += lengthOf(run);
        }
      });
    }
  }

  /** Releases every record that a member holds. */
  releaseMember(memberId: string): void {
    this.#updateAll((run) => {
      if (run.state !== acquired || run.owner !== memberId) return;
      this.#release(run);
      this.counters.released += lengthOf(run);
    });
  }

  /** Releases the records whose lock has expired. */
  expireLocks(nowMs: number): void {
    if (nowMs < this.#nextExpiryMs) return;
    this.#nextExpiryMs = Infinity;
    this.#updateAll((run) => {
      if (run.state !== acquired) return;
      if (run.deadlineMs > nowMs) this.#nextExpiryMs = Math.min(this.#nextExpiryMs, run.deadlineMs);
      else {
        this.#release(run);
        this.counters.expired += lengthOf(run);
      }
    });
  }

  /** Archives the available offsets of a range that has nothing to deliver: a gap, a marker or an aborted batch. */
  skip(first: number, last: number): void {
    this.#update(first, last, (run) => {
      if (run.state === available) this.#unlock(run, archived);
    });
  }

  /** Archives everything before the log start, because retention or DeleteRecords has removed it. */
  advanceLogStart(logStartOffset: number): void {
    if (logStartOffset <= this.#logStartOffset) return;
    this.#logStartOffset = logStartOffset;
    this.#update(this.startOffset, logStartOffset - 1, (run) => {
      if (!isFinished(run.state)) this.#unlock(run, archived);
    });
  }

  /** Returns what has changed since the last call. The caller must store it, or discard this object. */
  takeChanges(): ShareProgress {
    const stateBatches: StateBatch[] = [];
    for (const run of this.#runs.all) {
      if (!run.isDirty) continue;
      run.isDirty = false;
      // A delivery that is still in progress is not stored.
      const isLocked = run.state === acquired;
      stateBatches.push({
        firstOffset: run.first,
        lastOffset: run.last,
        deliveryState: isLocked ? available : run.state,
        deliveryCount: isLocked ? run.deliveryCount - 1 : run.deliveryCount,
      });
    }
    this.#hasChanges = false;
    return {
      startOffset: this.startOffset,
      deliveryCompleteCount: Math.min(this.#finishedCount, INT32_MAX),
      stateBatches,
    };
  }

  #requireLocks(memberId: string, first: number, last: number): void {
    const from = Math.max(first, this.#logStartOffset);
    if (last < from) return;
    const runs = this.#runs.all;
    if (last >= this.endOffset && runs.some(({ owner }) => owner === memberId)) {
      throw new ApiError('INVALID_REQUEST', `offset ${last} has not been delivered`);
    }
    for (let at = this.#runs.indexOf(from), offset = from; offset <= last; at++) {
      const run = runs[at];
      if (run === undefined || run.first > offset || run.state !== acquired || run.owner !== memberId) {
        throw new ApiError(
          'INVALID_RECORD_STATE',
          `the member does not hold the lock of offset ${offset}: it has expired, or the record is already acknowledged`,
        );
      }
      offset = run.last + 1;
    }
  }

  #newDeadline(nowMs: number): number {
    const deadlineMs = nowMs + this.config.lockDurationMs;
    this.#nextExpiryMs = Math.min(this.#nextExpiryMs, deadlineMs);
    return deadlineMs;
  }

  #release(run: DeliveryRun): void {
    const isExhausted = run.deliveryCount >= this.config.deliveryCountLimit;
    if (isExhausted) this.counters.exhausted += lengthOf(run);
    this.#unlock(run, isExhausted ? archived : available);
  }

  #unlock(run: DeliveryRun, state: DeliveryState): void {
    run.state = state;
    run.owner = '';
    run.deadlineMs = 0;
    run.isDirty = true;
    this.#hasChanges = true;
    if (state === available) this.#availableFrom = Math.min(this.#availableFrom, run.first);
    else this.#finishedCount += lengthOf(run);
  }

  #update(first: number, last: number, change: (run: DeliveryRun) => void): void {
    const before = this.startOffset;
    this.#runs.update(first, last, change);
    this.#finishedCount -= this.startOffset - before;
  }

  #updateAll(change: (run: DeliveryRun) => void): void {
    const before = this.startOffset;
    this.#runs.updateAll(change);
    this.#finishedCount -= this.startOffset - before;
  }
}

function lengthOf({ first, last }: DeliveryRun): number {
  return last - first + 1;
}
