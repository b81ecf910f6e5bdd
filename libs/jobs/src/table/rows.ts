import { NumberMap } from '@trunkline/kernel';
import type { FailedAttempt, JobError } from '../types.js';

/** The codes of `JOB_STATES`. */
export const DELAYED = 0;
export const WAITING = 1;
export const RUNNING = 2;
export const RETRYING = 3;
export const COMPLETED = 4;
export const FAILED = 5;
export const CANCELLED = 6;
/** The state of a slot that holds no job. */
export const FREE = 7;

/** No slot, position or handle. */
export const NONE = -1;

const CAPACITY_MIN = 16;
/** Unused pages of a large array take no memory, whereas the array that it replaces does until it is collected. */
export const GROWTH_FACTOR = 4;

export interface Lease {
  readonly slot: number;
  readonly token: number;
  readonly worker: string;
  readonly claim: number;
  readonly leaseMs: number;
  /** On the monotonic clock. */
  expiresAtMs: number;
}

/** What only a job that has started or finished needs. Absent numbers are 0. */
export class Details {
  starts = 0;
  /** The `attempt` of its next delivery, less one. */
  retries = 0;
  failureCount = 0;
  firstFailedMs = 0;
  crashes = 0;
  startedAtMs = 0;
  finishedAtMs = 0;
  /** When it last became available after a retry. */
  availableAtMs = 0;
  isRestarted = false;
  lease: Lease | undefined;
  progress: string | undefined;
  error: JobError | undefined;
  failedAttempts: readonly FailedAttempt[] | undefined;
  result: Uint8Array | number | undefined;
  /** The size of the four fields above, as last counted. */
  chargedBytes = 0;
}

/** The jobs of a queue as columns of typed arrays, so that a waiting job costs no object. A slot indexes them all. */
export class Rows {
  offset = new Float64Array(0);
  payload = new Float64Array(0);
  /** Its position among the jobs of its key, and among those that are due together. */
  order = new Float64Array(0);
  /** Its position in a heap: its due time, its turn, or its position among the finished jobs. 0 before its first turn. */
  rank = new Float64Array(0);
  enqueuedAtMs = new Float64Array(0);
  dueAtMs = new Float64Array(0);
  /** A hash of its priority and key, or 0. */
  key = new Float64Array(0);
  bytes = new Uint32Array(0);
  /** Where `IdIndex` keeps its id, or 0. */
  idAt = new Uint32Array(0);
  kind = new Uint32Array(0);
  heapIndex = new Int32Array(0);
  previousInKey = new Int32Array(0);
  /** Also links the free slots. */
  nextInKey = new Int32Array(0);
  state = new Uint8Array(0);
  priority = new Uint8Array(0);
  /** Belongs to `ChangeTracker`. */
  flags = new Uint8Array(0);
  readonly details = new NumberMap<Details>();
  size = 0;
  /** Every slot in use is below this. */
  end = 0;
  #free = NONE;

  /** Returns a slot that is in no index. The caller sets the columns that describe the job. */
  allocate(): number {
    let slot = this.#free;
    if (slot !== NONE) this.#free = this.nextInKey[slot]!;
    else {
      if (this.end === this.state.length) this.#grow(Math.max(CAPACITY_MIN, GROWTH_FACTOR * this.end));
      slot = this.end++;
    }
    this.heapIndex[slot] = NONE;
    this.nextInKey[slot] = NONE;
    this.size += 1;
    return slot;
  }

  free(slot: number): void {
    this.details.delete(slot);
    this.state[slot] = FREE;
    this.nextInKey[slot] = this.#free;
    this.#free = slot;
    this.size -= 1;
  }

  /** Many queues leave these columns at 0, and a page that is never written takes no memory. */
  setOptional(slot: number, dueAtMs: number, key: number, kind: number): void {
    if (this.dueAtMs[slot] !== dueAtMs) this.dueAtMs[slot] = dueAtMs;
    if (this.key[slot] !== key) this.key[slot] = key;
    if (this.kind[slot] !== kind) this.kind[slot] = kind;
  }

  /** Creates them if necessary. */
  detailsOf(slot: number): Details {
    let details = this.details.get(slot);
    if (details === undefined) this.details.set(slot, (details = new Details()));
    return details;
  }

  /** The slots in use that pass a test. */
  select(test: (slot: number) => boolean, countMax = Infinity): number[] {
    const slots: number[] = [];
    for (let slot = 0; slot < this.end && slots.length < countMax; slot++) {
      if (this.state[slot] !== FREE && test(slot)) slots.push(slot);
    }
    return slots;
  }

  #grow(capacity: number): void {
    this.offset = copied(this.offset, new Float64Array(capacity));
    this.payload = copied(this.payload, new Float64Array(capacity));
    this.order = copied(this.order, new Float64Array(capacity));
    this.rank = copied(this.rank, new Float64Array(capacity));
    this.enqueuedAtMs = copied(this.enqueuedAtMs, new Float64Array(capacity));
    this.dueAtMs = copied(this.dueAtMs, new Float64Array(capacity));
    this.key = copied(this.key, new Float64Array(capacity));
    this.bytes = copied(this.bytes, new Uint32Array(capacity));
    this.idAt = copied(this.idAt, new Uint32Array(capacity));
    this.kind = copied(this.kind, new Uint32Array(capacity));
    this.heapIndex = copied(this.heapIndex, new Int32Array(capacity));
    this.previousInKey = copied(this.previousInKey, new Int32Array(capacity));
    this.nextInKey = copied(this.nextInKey, new Int32Array(capacity));
    this.state = copied(this.state, new Uint8Array(capacity));
    this.priority = copied(this.priority, new Uint8Array(capacity));
    this.flags = copied(this.flags, new Uint8Array(capacity));
  }
}

export function copied<Column extends { set(values: ArrayLike<number>): void }>(
  from: ArrayLike<number>,
  to: Column,
): Column {
  to.set(from);
  return to;
}

export function isFinished(state: number): boolean {
  return state >= COMPLETED;
}
