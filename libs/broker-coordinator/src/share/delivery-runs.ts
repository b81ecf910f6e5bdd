import { DELIVERY_STATE, type DeliveryState, isFinished } from './state-batches.js';

/** Consecutive offsets that have the same delivery state. */
export interface DeliveryRun {
  first: number;
  last: number;
  state: DeliveryState;
  /** How often the records have been acquired. */
  deliveryCount: number;
  /** The member that holds the lock; empty unless acquired. */
  owner: string;
  /** The monotonic time at which the lock expires; 0 unless acquired. */
  deadlineMs: number;
  /** Whether the run has changed since it was last written. */
  isDirty: boolean;
}

/**
 * The delivery state of the offsets from `start` to `end`, as a sorted list of runs without holes.
 *
 * Equal neighbours are merged and finished runs at the front are dropped, so the size depends on how fragmented the
 * acknowledgements are and not on the number of records.
 */
export class DeliveryRuns {
  readonly #runs: DeliveryRun[] = [];
  #start: number;

  constructor(start: number) {
    this.#start = start;
  }

  /** The first unfinished offset. */
  get start(): number {
    return this.#start;
  }

  /** Every offset from this one on is available and was never delivered. */
  get end(): number {
    const runs = this.#runs;
    return runs.length === 0 ? this.#start : runs[runs.length - 1]!.last + 1;
  }

  get all(): readonly DeliveryRun[] {
    return this.#runs;
  }

  /** The index of the first run that ends at or after `offset`, or the number of runs if there is none. */
  indexOf(offset: number): number {
    let [low, high] = [0, this.#runs.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#runs[middle]!.last < offset) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Calls `change` for each run from `first` to `last`, after splitting the runs that cross either bound. */
  update(first: number, last: number, change: (run: DeliveryRun) => void): void {
    const from = Math.max(first, this.#start);
    if (last < from) return;
    const { end } = this;
    if (last >= end) this.#runs.push(undelivered(end, last));
    const firstIndex = this.#splitAt(from);
    const endIndex = this.#splitAt(last + 1);
    for (let at = firstIndex; at < endIndex; at++) change(this.#runs[at]!);
    this.#compact(Math.max(0, firstIndex - 1), Math.min(this.#runs.length, endIndex + 1));
  }

  /** Calls `change` for every run. */
  updateAll(change: (run: DeliveryRun) => void): void {
    for (const run of this.#runs) change(run);
    this.#compact(0, this.#runs.length);
  }

  /** Makes `offset` the first of a run, and returns that run's index. */
  #splitAt(offset: number): number {
    const at = this.indexOf(offset);
    const run = this.#runs[at];
    if (run === undefined || run.first === offset) return at;
    this.#runs.splice(at + 1, 0, { ...run, first: offset });
    run.last = offset - 1;
    return at + 1;
  }

  #compact(fromIndex: number, endIndex: number): void {
    const runs = this.#runs;
    let kept = fromIndex;
    for (let at = fromIndex + 1; at < endIndex; at++) {
      const [previous, run] = [runs[kept]!, runs[at]!];
      if (areAlike(previous, run)) {
        previous.last = run.last;
        previous.isDirty ||= run.isDirty;
      } else runs[++kept] = run;
    }
    if (kept + 1 < endIndex) runs.splice(kept + 1, endIndex - kept - 1);
    let finished = 0;
    while (finished < runs.length && isFinished(runs[finished]!.state)) finished++;
    if (finished === 0) return;
    this.#start = runs[finished - 1]!.last + 1;
    runs.splice(0, finished);
  }
}

function undelivered(first: number, last: number): DeliveryRun {
  return { first, last, state: DELIVERY_STATE.available, deliveryCount: 0, owner: '', deadlineMs: 0, isDirty: false };
}

function areAlike(one: DeliveryRun, other: DeliveryRun): boolean {
  return (
    one.state === other.state &&
    one.deliveryCount === other.deliveryCount &&
    one.deadlineMs === other.deadlineMs &&
    one.owner === other.owner
  );
}
