import type { StageGate } from './stage-gate.js';
import type { AnyQueue, JobStoreBackend } from './queue-backend.js';

/** The store that this process has chosen for a queue. It is `undecided` again once that choice proves out of date. */
export type StoreChoice =
  | { readonly store: 'undecided' }
  | { readonly store: 'log' }
  | { readonly store: 'job-store'; readonly backend: JobStoreBackend };

export const UNDECIDED: StoreChoice = { store: 'undecided' };
export const ON_LOG: StoreChoice = { store: 'log' };

/** The reason for a request to the server. Only `choose` has the queue's contract, so only it can decide for the log. */
export type Lookup = 'choose' | 'find' | 'open';

/** All that `StoreSelector` knows about one queue, or about the ticks of one schedule. */
export class QueueState {
  choice: StoreChoice = UNDECIDED;
  /** The lookups in flight. Each resolves with the queue's backend, if the job store owns the queue. */
  readonly lookups = new Map<Lookup, Promise<JobStoreBackend | undefined>>();
  /** Reads whether the job store has taken the channel. */
  gate: StageGate | undefined;
  /** The contract with which this process has used the queue on the log-based store, if the job store could take it. */
  loggedQueue: AnyQueue | undefined;
  /** Whether the job store has taken this untracked queue, and no worker has completed the move yet. */
  isImporting = false;
  /** Whether an operation has waited for the choice. A shutdown does not wait for a choice that only a start needs. */
  isAwaited = false;
  /** Whether the queue's workers in this process own partitions. */
  needsLog = false;
  /** Whether these are the ticks of a schedule that its service's queue holds on the job store. */
  isStoredSchedule = false;
  /** When the choice is next compared with the server. The first use sets it. */
  recheckAtMs = Infinity;

  get isDecided(): boolean {
    return this.choice.store !== 'undecided';
  }

  /** The backend on the job store, if that store was chosen. */
  get chosenBackend(): JobStoreBackend | undefined {
    return this.choice.store === 'job-store' ? this.choice.backend : undefined;
  }

  /** Whether it equals a new state, and so need not be kept. */
  get isEmpty(): boolean {
    const isUsed = this.isAwaited || this.needsLog || this.isStoredSchedule || this.recheckAtMs !== Infinity;
    return !isUsed && !this.isDecided && this.gate === undefined && this.lookups.size === 0;
  }
}
