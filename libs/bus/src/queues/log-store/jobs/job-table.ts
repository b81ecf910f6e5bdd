import type { FailureNotes, Operation, StoredResult } from './operations.js';
import { DEFAULT_KEEP_COUNT, DEFAULT_KEEP_MS } from '../../../core/options/tracking-options.js';
import { type Reservation, Reservations } from './reservations.js';
import type { JobError, JobProgress, JobState } from '../../tracked/job-types.js';

/** Reservations outlive their send only if the sender crashed. Beyond this number, the oldest are dropped. */
const RESERVATIONS_MAX = 250_000;
/** How many of the oldest finished jobs are looked up at a time. */
const OLDEST_COUNT = 1_024;
/** Beyond this number, the oldest discarded jobs are forgotten. */
const DISCARDED_MAX = 50_000;
const REJECTED_MAX = 10_000;

/** Immutable, so that jobs enqueued together share one object and a snapshot needs no deep copy. Absent times are 0. */
export interface JobEntry {
  /** Its enqueue id. Snapshots store it under this name. */
  readonly run: string;
  readonly state: Exclude<JobState, 'delayed'>;
  readonly attempt: number;
  readonly enqueuedAtMs: number;
  readonly dueAtMs: number;
  readonly startedAtMs: number;
  readonly finishedAtMs: number;
  readonly owner: string;
  readonly position: string;
  readonly progress: JobProgress | null;
  readonly error: JobError | null;
  readonly result: StoredResult;
  /** The attempt limit that its sender chose. */
  readonly maxAttempts?: number;
  /** The notes of the latest failed attempt that had any. */
  readonly failure?: FailureNotes & { readonly attempt: number };
  /** Its sender made no reservation. */
  readonly isAdopted?: true;
}

export function isFinished({ state }: JobEntry): boolean {
  return state === 'completed' || state === 'failed' || state === 'cancelled';
}

/**
 * The jobs of one queue, as a deterministic replay of its state log. It never reads a clock, so every process reaches
 * the same decision for every operation.
 */
export class JobTable {
  readonly unfinished = new Map<string, JobEntry>();
  /** In the order in which they finished. */
  readonly finished = new Map<string, JobEntry>();
  readonly reservations = new Reservations();
  /** Adopted jobs that were cancelled, replaced or removed, by `<enqueueId> <id>`. A redelivery must not adopt them again. */
  readonly discarded = new Set<string>();
  keepMs = DEFAULT_KEEP_MS;
  keepCount = DEFAULT_KEEP_COUNT;
  /** The time of the log's first record, or 0. */
  createdAtMs = 0;
  /** Called when a job finishes or is replaced, before retention can remove it. */
  onSettled: (id: string, entry: JobEntry) => void = () => {};
  /** Called when an attempt has failed and another one will follow. */
  onRetrying: ((id: string, entry: JobEntry, error: JobError, atMs: number) => void) | undefined;
  /** The latest reserved jobs that did not get their id, by `<enqueueId> <id>`. Snapshots leave them out. */
  readonly #rejected = new Set<string>();
  #lastAdded: JobEntry | undefined;
  /** The first entries of `finished`, in reverse. A new iterator over a `Map` has to skip all its deleted entries. */
  #oldest: (readonly [id: string, entry: JobEntry])[] = [];

  get(id: string): JobEntry | undefined {
    return this.unfinished.get(id) ?? this.finished.get(id);
  }

  /** For a job that was sent a moment ago. Its entry cannot show that, because it may have finished and been forgotten. */
  wasAdded(id: string, enqueueId: string): boolean {
    return !this.#rejected.has(`${enqueueId} ${id}`);
  }

  /** Whether this job may still start. Once a reserved job may not, it never may again. */
  isActive(id: string, enqueueId: string): boolean {
    return this.unfinished.get(id)?.run === enqueueId || this.reservations.has(id, enqueueId);
  }

  /** Returns the number of jobs that a `cancel`, `purge` or `remove` has changed, and otherwise 0. */
  apply(operation: Operation, atMs: number): number {
    switch (operation[0]) {
      case 'reserve': {
        const [, id, enqueueId, condition, ...options] = operation;
        this.reservations.set(id, enqueueId, [condition, atMs, ...options]);
        return 0;
      }
      case 'release':
        this.reservations.take(operation[1], operation[2]);
        return 0;
      case 'add':
        this.#current(operation[1], operation[2]);
        return 0;
      case 'adopt':
        this.#adopt(operation[1], operation[2], operation[3]);
        return 0;
      case 'reopen':
        this.#reopen(operation[1], operation[2], operation[3]);
        return 0;
      case 'cancel':
        return this.#cancel(operation[1], atMs);
      case 'remove':
        return this.#remove(operation[1], operation[2]);
      case 'purge':
        return this.#purge(atMs);
      case 'keep':
        [, this.keepMs, this.keepCount] = operation;
        return 0;
      case 'start':
      case 'progress':
      case 'retry':
      case 'complete':
      case 'fail':
        this.#applyAttempt(operation, atMs);
        return 0;
      default:
        return 0; // Written by a later release.
    }
  }

  /** Applies the retention. Call it after the operations of each record. */
  trim(atMs: number): void {
    this.createdAtMs ||= atMs;
    this.reservations.trim(RESERVATIONS_MAX);
    dropOldest(this.discarded, DISCARDED_MAX);
    dropOldest(this.#rejected, REJECTED_MAX);
    while (this.finished.size > 0) {
      if (this.#oldest.length === 0) this.#findOldest();
      const [id, entry] = this.#oldest.at(-1)!;
      if (this.finished.get(id) === entry) {
        if (this.finished.size <= this.keepCount && atMs - entry.finishedAtMs < this.keepMs) return;
        this.finished.delete(id);
      }
      this.#oldest.pop();
    }
  }

  #findOldest(): void {
    for (const pair of this.finished) if (this.#oldest.push(pair) === OLDEST_COUNT) break;
    this.#oldest.reverse();
  }

  #applyAttempt(
    operation: Extract<Operation, { 0: 'start' | 'progress' | 'retry' | 'complete' | 'fail' }>,
    atMs: number,
  ): void {
    const [, id, enqueueId, owner] = operation;
    const entry = this.#current(id, enqueueId);
    if (entry === undefined) return;
    if (operation[0] === 'start') {
      const attempt = entry.attempt + 1;
      const position = operation[4];
      const state = 'running';
      this.unfinished.set(id, {
        ...entry,
        state,
        attempt,
        startedAtMs: atMs,
        owner,
        position,
        progress: null,
        error: null,
      });
    } else if (operation[0] === 'progress') {
      if (entry.owner === owner) this.unfinished.set(id, { ...entry, progress: operation[4] });
    } else if (operation[0] === 'retry') {
      if (entry.owner !== owner) return;
      this.unfinished.set(id, { ...withNotes(entry, operation[5]), state: 'retrying', error: operation[4] });
      this.onRetrying?.(id, entry, operation[4], atMs);
    } else if (entry.owner === owner || owner === '' || entry.position !== operation[4]) {
      // A later attempt at the same message fences an earlier one. Duplicate messages would fence each other forever.
      const position = operation[4];
      if (operation[0] === 'fail')
        this.#finish(id, {
          ...withNotes(entry, operation[6]),
          state: 'failed',
          finishedAtMs: atMs,
          position,
          error: operation[5],
        });
      else
        this.#finish(id, {
          ...entry,
          state: 'completed',
          finishedAtMs: atMs,
          position,
          error: null,
          result: operation[5],
        });
    }
  }

  /** The unfinished job with this enqueue id. If it is only reserved, it is added first. */
  #current(id: string, enqueueId: string): JobEntry | undefined {
    const entry = this.unfinished.get(id);
    if (entry?.run === enqueueId) return entry;
    const reservation = this.reservations.take(id, enqueueId);
    if (reservation === undefined) return undefined;
    const added = this.#add(id, enqueueId, reservation);
    if (added === undefined) this.#rejected.add(`${enqueueId} ${id}`);
    return added;
  }

  #add(
    id: string,
    enqueueId: string,
    [condition, enqueuedAtMs, dueAtMs, maxAttempts]: Reservation,
  ): JobEntry | undefined {
    const existing = this.unfinished.get(id);
    if (condition === 'skip' && existing !== undefined) return undefined;
    if (typeof condition !== 'string') {
      const previous = this.get(id);
      const state = condition[0] === 'delayed' ? 'waiting' : 'failed';
      if (previous?.run !== condition[1] || previous.state !== state) return undefined;
    }
    let entry = this.#lastAdded;
    if (
      entry?.run !== enqueueId ||
      entry.enqueuedAtMs !== enqueuedAtMs ||
      entry.dueAtMs !== dueAtMs ||
      entry.maxAttempts !== maxAttempts
    ) {
      entry = waitingEntry(enqueueId, enqueuedAtMs, dueAtMs);
      if (maxAttempts !== undefined) entry = { ...entry, maxAttempts };
      this.#lastAdded = entry;
    }
    this.finished.delete(id);
    this.unfinished.set(id, entry);
    if (existing?.isAdopted === true) this.discarded.add(`${existing.run} ${id}`);
    if (existing !== undefined) this.onSettled(id, entry);
    return entry;
  }

  #adopt(id: string, enqueueId: string, enqueuedAtMs: number): void {
    if (this.get(id)?.run === enqueueId || this.discarded.has(`${enqueueId} ${id}`)) return;
    const entry = this.#add(id, enqueueId, ['skip', enqueuedAtMs, 0]);
    if (entry !== undefined) this.unfinished.set(id, { ...entry, isAdopted: true });
  }

  #reopen(id: string, enqueueId: string, position: string): void {
    const entry = this.finished.get(id);
    if (entry?.run !== enqueueId || entry.position !== position || entry.state === 'cancelled') return;
    this.finished.delete(id);
    this.unfinished.set(id, { ...entry, state: 'waiting', finishedAtMs: 0, error: null, result: null });
  }

  #cancel(id: string, atMs: number): number {
    const entry = this.unfinished.get(id);
    if (entry === undefined) return 0;
    this.#finish(id, { ...entry, state: 'cancelled', finishedAtMs: atMs, error: null });
    return 1;
  }

  #remove(id: string, enqueueId: string): number {
    const entry = this.finished.get(id);
    if (entry?.run !== enqueueId) return 0;
    this.finished.delete(id);
    if (entry.isAdopted === true) this.discarded.add(`${enqueueId} ${id}`);
    return 1;
  }

  #purge(atMs: number): number {
    let count = 0;
    let before: JobEntry | undefined;
    let after: JobEntry | undefined;
    for (const [id, entry] of this.unfinished) {
      if (entry.state === 'running') continue;
      if (after === undefined || entry !== before)
        after = { ...entry, state: 'cancelled', finishedAtMs: atMs, error: null };
      before = entry;
      this.#finish(id, after);
      count += 1;
    }
    return count;
  }

  #finish(id: string, entry: JobEntry): void {
    this.unfinished.delete(id);
    this.finished.set(id, entry);
    if (entry.isAdopted === true && entry.state === 'cancelled') this.discarded.add(`${entry.run} ${id}`);
    this.onSettled(id, entry);
  }
}

function withNotes(entry: JobEntry, notes: FailureNotes | undefined): JobEntry {
  return notes === undefined ? entry : { ...entry, failure: { ...notes, attempt: entry.attempt } };
}

function dropOldest(entries: Set<string>, sizeMax: number): void {
  if (entries.size <= sizeMax) return;
  for (const key of entries) {
    if (entries.size <= sizeMax) break;
    entries.delete(key);
  }
}

function waitingEntry(enqueueId: string, enqueuedAtMs: number, dueAtMs: number): JobEntry {
  return {
    run: enqueueId,
    state: 'waiting',
    attempt: 0,
    enqueuedAtMs,
    dueAtMs,
    startedAtMs: 0,
    finishedAtMs: 0,
    owner: '',
    position: '',
    progress: null,
    error: null,
    result: null,
  };
}
