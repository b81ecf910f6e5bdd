import type { FailedAttempt, JobError, LetterPosition } from '../types.js';
import { PackableMap } from './packable-map.js';
import { release } from './release.js';

/** The codes of `JOB_STATES`. */
export const DELAYED = 0;
export const WAITING = 1;
export const RUNNING = 2;
export const RETRYING = 3;
export const COMPLETED = 4;
export const FAILED = 5;
export const CANCELLED = 6;
/** A job that was released with a delay. It is reported as `waiting`. */
export const POSTPONED = 7;
/** A successor or a seal, which waits for other jobs. It is reported as `delayed`. */
export const PARKED = 8;
/** The state of a slot that holds no job. */
export const FREE = 9;

/** No slot, position or handle. */
export const NONE = -1;
/** As `Details.availableAtMs`, it marks a backoff that ends early if the job's tenant is resumed. */
export const UNTIL_RESUMED = 1;

const CAPACITY_MIN = 16;
/** The width of all columns. */
const SLOT_BYTES = 8 * 8 + 8 * 4 + 6;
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
  /** Its tenant was purged during the lease. */
  isPurged: boolean;
}

/** A lease that the store has ended, and whose worker may still be running the job. */
export interface ExpiredLease extends Omit<Lease, 'slot' | 'expiresAtMs'> {
  /** The job has been leased again. */
  isSuperseded: boolean;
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
  /** When the job last became available after a retry. `UNTIL_RESUMED` during a backoff from `SlowTenant`. */
  availableAtMs = 0;
  isRestarted = false;
  lease: Lease | undefined;
  /** Oldest first. Belongs to `ExpiredLeases`. */
  expired: ExpiredLease[] | undefined;
  /** Its leases last at least this long, because an earlier run has outlasted its own. */
  minLeaseMs = 0;
  /** A number in these five fields is a handle of the host's. */
  progress: string | number | undefined;
  error: JobError | number | undefined;
  failedAttempts: readonly (FailedAttempt | number)[] | undefined;
  result: Uint8Array | number | undefined;
  /** The stack trace of `error`. */
  stack: string | number | undefined;
  letter: LetterPosition | undefined;
  /** Its size, as last counted. */
  chargedBytes = 0;
}

/** Estimates of the objects, without their text. */
const DETAILS_BYTES = 300;
const ERROR_BYTES = 150;
const RESULT_BYTES = 200;
const LETTER_BYTES = 72;
const HANDLE_BYTES = 8;

function sizeOfDetails({ progress, error, failedAttempts, result, stack, letter }: Details): number {
  let bytes = DETAILS_BYTES;
  if (typeof progress === 'string') bytes += 2 * progress.length;
  if (typeof result === 'object') bytes += RESULT_BYTES + result.length;
  if (typeof error === 'object') bytes += ERROR_BYTES + 2 * error.text.length;
  if (typeof stack === 'string') bytes += 2 * stack.length;
  if (letter !== undefined) bytes += LETTER_BYTES;
  if (failedAttempts === undefined) return bytes;
  for (const each of failedAttempts)
    bytes += typeof each === 'number' ? HANDLE_BYTES : ERROR_BYTES + 2 * each.error.text.length;
  return bytes;
}

/** The jobs of a queue as columns of typed arrays, so that a waiting job costs no object. A slot indexes them all. */
export class Rows {
  offset = new Float64Array(0);
  /** The handle of its payload, less its offset. It stays 0, and takes no memory, until the payload is moved or freed. */
  #payloadShift = new Float64Array(0);
  /** Its position among the jobs of its key, and among those that are due together. */
  order = new Float64Array(0);
  /**
   * Its position in a heap: its due time, its turn, or its position among the finished jobs. 0 before its first turn.
   * For a successor, the offset of the job that it follows.
   */
  rank = new Float64Array(0);
  enqueuedAtMs = new Float64Array(0);
  dueAtMs = new Float64Array(0);
  /** A hash of its priority, tenant and key, or 0. */
  key = new Float64Array(0);
  /**
   * The `key` that it would have at the lowest priority, which links the priorities of one key. It is 0 at that priority,
   * and for a job from before format version 9.
   */
  baseKey = new Float64Array(0);
  bytes = new Uint32Array(0);
  /** Where `IdIndex` keeps its id, or 0. */
  idAt = new Uint32Array(0);
  kind = new Uint32Array(0);
  tenant = new Uint32Array(0);
  set = new Uint32Array(0);
  /** Also links the free slots. */
  heapIndex = new Int32Array(0);
  /** These two and `isInKey` belong to `KeyQueues`. */
  previousInKey = new Int32Array(0);
  nextInKey = new Int32Array(0);
  isInKey = new Uint8Array(0);
  /** How often other priorities of its key have overtaken it since its last lease. Not journaled. */
  overtakes = new Uint8Array(0);
  /** Its attempt limit, or 0 if that is unknown. */
  maxAttempts = new Uint8Array(0);
  state = new Uint8Array(0);
  /** 0 for an internal job. */
  priority = new Uint8Array(0);
  /** Belongs to `ChangeTracker`. */
  flags = new Uint8Array(0);
  readonly details = new PackableMap<Details>(sizeOfDetails);
  size = 0;
  /** Every slot in use is below this. */
  end = 0;
  #free = NONE;

  /** Returns a slot that is in no index. The caller sets the columns that describe the job. */
  allocate(): number {
    let slot = this.#free;
    if (slot !== NONE) this.#free = this.heapIndex[slot]!;
    else {
      if (this.end === this.state.length) this.#grow(Math.max(CAPACITY_MIN, GROWTH_FACTOR * this.end));
      slot = this.end++;
    }
    this.heapIndex[slot] = NONE;
    this.size += 1;
    return slot;
  }

  free(slot: number): void {
    this.details.delete(slot);
    if (this.baseKey[slot] !== 0) this.baseKey[slot] = 0;
    if (this.overtakes[slot] !== 0) this.overtakes[slot] = 0;
    if (this.maxAttempts[slot] !== 0) this.maxAttempts[slot] = 0;
    this.state[slot] = FREE;
    this.heapIndex[slot] = this.#free;
    this.#free = slot;
    this.size -= 1;
  }

  /** The handle of its payload, or `NONE`. */
  payloadOf(slot: number): number {
    return this.offset[slot]! + this.#payloadShift[slot]!;
  }

  /** The offset must be set. */
  setPayload(slot: number, handle: number): void {
    const shift = handle - this.offset[slot]!;
    if (this.#payloadShift[slot] !== shift) this.#payloadShift[slot] = shift;
  }

  /** Many queues leave these columns at 0, and a page that is never written takes no memory. */
  setOptional(slot: number, dueAtMs: number, key: number, kind: number): void {
    if (this.dueAtMs[slot] !== dueAtMs) this.dueAtMs[slot] = dueAtMs;
    if (this.key[slot] !== key) this.key[slot] = key;
    if (this.kind[slot] !== kind) this.kind[slot] = kind;
  }

  /** Like `setOptional`. */
  setOwners(slot: number, tenant: number, set: number): void {
    if (this.tenant[slot] !== tenant) this.tenant[slot] = tenant;
    if (this.set[slot] !== set) this.set[slot] = set;
  }

  isInternal(slot: number): boolean {
    return this.priority[slot] === 0;
  }

  /** Creates them if necessary. */
  detailsOf(slot: number): Details {
    let details = this.details.get(slot);
    if (details === undefined) this.details.add(slot, (details = new Details()));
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

  /**
   * The columns share one buffer, widest first. The allocator takes a buffer of that size from the operating system, so
   * unwritten pages take no memory. It would reuse and clear memory for separate columns.
   */
  #grow(capacity: number): void {
    const previous = this.offset;
    const buffer = new ArrayBuffer(SLOT_BYTES * capacity);
    let at = 0;
    const moved = <Column extends Float64Array | Uint32Array | Int32Array | Uint8Array>(
      from: Column,
      Type: new (buffer: ArrayBuffer, byteOffset: number, length: number) => Column,
    ): Column => {
      const to = new Type(buffer, at, capacity);
      at += to.byteLength;
      if (!isZero(from)) to.set(from);
      return to;
    };
    this.offset = moved(this.offset, Float64Array);
    this.#payloadShift = moved(this.#payloadShift, Float64Array);
    this.order = moved(this.order, Float64Array);
    this.rank = moved(this.rank, Float64Array);
    this.enqueuedAtMs = moved(this.enqueuedAtMs, Float64Array);
    this.dueAtMs = moved(this.dueAtMs, Float64Array);
    this.key = moved(this.key, Float64Array);
    this.baseKey = moved(this.baseKey, Float64Array);
    this.bytes = moved(this.bytes, Uint32Array);
    this.idAt = moved(this.idAt, Uint32Array);
    this.kind = moved(this.kind, Uint32Array);
    this.tenant = moved(this.tenant, Uint32Array);
    this.set = moved(this.set, Uint32Array);
    this.heapIndex = moved(this.heapIndex, Int32Array);
    this.previousInKey = moved(this.previousInKey, Int32Array);
    this.nextInKey = moved(this.nextInKey, Int32Array);
    this.isInKey = moved(this.isInKey, Uint8Array);
    this.overtakes = moved(this.overtakes, Uint8Array);
    this.maxAttempts = moved(this.maxAttempts, Uint8Array);
    this.state = moved(this.state, Uint8Array);
    this.priority = moved(this.priority, Uint8Array);
    this.flags = moved(this.flags, Uint8Array);
    release(previous);
  }
}

function isZero({ buffer, byteOffset, byteLength }: ArrayBufferView): boolean {
  const words = new Int32Array(buffer, byteOffset, byteLength / Int32Array.BYTES_PER_ELEMENT);
  for (let at = 0; at < words.length; at++) if (words[at] !== 0) return false;
  return true;
}

/** Moves the values to a larger array. `from` must not be used afterwards. */
export function copied<Column extends { set(values: ArrayLike<number>): void }>(
  from: ArrayLike<number> & ArrayBufferView,
  to: Column,
): Column {
  to.set(from);
  release(from);
  return to;
}

export function isFinished(state: number): boolean {
  return state >= COMPLETED && state <= CANCELLED;
}

/** The index in `JOB_STATES`. */
export function reportedState(state: number): number {
  if (state < POSTPONED) return state;
  return state === POSTPONED ? WAITING : DELAYED;
}
