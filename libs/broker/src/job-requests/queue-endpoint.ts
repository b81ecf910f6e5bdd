import type { Now } from '@trunkline/job-store';
import type { ApiError, Uuid } from '@trunkline/kernel';
import type { JobComponents, JobHost } from './dependencies.js';
import type { HostedJob, JobOperations, JobPartition, JobWatcher } from '../jobs/job-partition.js';
import type { JobCall } from './job-call.js';
import { ParkedClaims } from './parked-claims.js';
import { Workers } from './workers.js';

/** The outcomes that are remembered for repeated calls. */
const OUTCOMES_MAX = 1_000;
/** The leases whose latest checkpoint is remembered, to fence a delayed one. */
const CHECKPOINTS_MAX = 10_000;
export const CHECK_INTERVAL_MS = 1_000;

type FinishListener = (job: HostedJob) => void;

/** Either calls `resolve`, or arranges for that and returns a function that undoes it. */
type StartWait<T> = (jobs: JobOperations, now: Now, resolve: (value: T) => void) => (() => void) | void;

/** What the clients of one partition have in progress during a leader epoch: workers, claims and waits for results. */
export class QueueEndpoint implements JobWatcher {
  readonly workers: Workers;
  readonly claims: ParkedClaims;
  readonly #waits = new Map<string, Set<FinishListener>>();
  readonly #watches = new Set<() => void>();
  readonly #indexListeners = new Set<() => void>();
  /** Rejects each call that waits. */
  readonly #parked = new Set<(reason: ApiError) => void>();
  readonly #checkpoints = new Map<number, number>();
  readonly #outcomes = new Map<Uuid, number>();
  readonly #outcomeLists = new Map<Uuid, number[]>();
  readonly #sliced = new Map<Uuid, Promise<number>>();
  #checkedMs = -Infinity;

  constructor(
    readonly jobs: JobPartition,
    private readonly components: JobComponents,
    readonly host: JobHost,
  ) {
    this.claims = new ParkedClaims(jobs);
    this.workers = new Workers(jobs, components, host);
    jobs.watch(this);
  }

  /** Parks a call. Resolves with undefined if it is cancelled, and rejects if the queue is no longer served. */
  async wait<T>(call: JobCall, start: StartWait<T>): Promise<T | undefined> {
    let stop: (() => void) | void = undefined;
    let fail!: (reason: unknown) => void;
    try {
      return await new Promise<T | undefined>((resolve, reject) => {
        fail = reject;
        const park = (jobs: JobOperations, now: Now): void => {
          if (call.isCancelled) return resolve(undefined);
          stop = start(jobs, now, resolve);
          call.onCancel = () => resolve(undefined);
          this.#parked.add(reject);
        };
        Promise.resolve(this.jobs.run(park)).catch(reject);
      });
    } finally {
      this.#parked.delete(fail);
      (stop as (() => void) | undefined)?.();
    }
  }

  /** Calls `listener` once. Returns a function that removes it. */
  onFinished(id: string, listener: FinishListener): () => void {
    const listeners = this.#waits.get(id) ?? new Set();
    this.#waits.set(id, listeners.add(listener));
    return () => {
      if (listeners.delete(listener) && listeners.size === 0 && this.#waits.get(id) === listeners) {
        this.#waits.delete(id);
      }
    };
  }

  /** Calls `listener` whenever further records may have been indexed. Returns a function that removes it. */
  onIndexed(listener: () => void): () => void {
    this.#indexListeners.add(listener);
    return () => void this.#indexListeners.delete(listener);
  }

  canBeDisowned({ isUntouched }: JobOperations): boolean {
    return isUntouched && this.jobs.partition.config.moved === undefined;
  }

  /**
   * Calls `listener` once: after a {@link check} has found that the queue can no longer be disowned. Returns a
   * function that removes it.
   */
  onKept(listener: () => void): () => void {
    this.#watches.add(listener);
    return () => void this.#watches.delete(listener);
  }

  /** Runs `change` unless it has run for this id, and returns its first outcome. */
  once(attemptId: Uuid, change: () => number): number {
    return firstOutcome(this.#outcomes, attemptId, change);
  }

  /** Like {@link once}, for a change that has an outcome for each of several jobs. */
  onceForEach(attemptId: Uuid, change: () => number[]): number[] {
    return firstOutcome(this.#outcomeLists, attemptId, change);
  }

  /** Like {@link once}, for a change in slices. A repeated call joins it, or continues it if it has failed. */
  async onceInSlices(attemptId: Uuid, slice: Parameters<JobPartition['inSlices']>[0]): Promise<number> {
    const outcome = this.#outcomes.get(attemptId) ?? this.#sliced.get(attemptId);
    if (outcome !== undefined) return await outcome;
    const running = this.jobs.inSlices(slice);
    this.#sliced.set(attemptId, running);
    try {
      const count = await running;
      return this.once(attemptId, () => count);
    } finally {
      this.#sliced.delete(attemptId);
    }
  }

  /** Records a checkpoint of a lease. Returns false if a later one has arrived before it. */
  isLatestCheckpoint(token: number, sequence: number): boolean {
    if (sequence < (this.#checkpoints.get(token) ?? 0)) return false;
    this.#checkpoints.delete(token);
    this.#checkpoints.set(token, sequence);
    if (this.#checkpoints.size > CHECKPOINTS_MAX) this.#checkpoints.delete(this.#checkpoints.keys().next().value!);
    return true;
  }

  available(): void {
    this.claims.serve();
    for (const listener of this.#indexListeners) listener();
  }

  finished(job: HostedJob): void {
    const listeners = job.id === undefined ? undefined : this.#waits.get(job.id);
    if (listeners === undefined) return;
    this.#waits.delete(job.id!);
    for (const listener of listeners) listener(job);
  }

  revoked(worker: string, token: number): void {
    this.workers.revoked(worker, token);
  }

  /**
   * Fails the claims that have lost their rights, and all calls that wait if the partition cannot serve. Nothing else
   * would notify them of a leader that is cut off.
   */
  check(): void {
    const nowMs = this.components.clock.monotonicMs();
    if (nowMs - this.#checkedMs < CHECK_INTERVAL_MS) return;
    this.#checkedMs = nowMs;
    this.claims.reauthorize();
    const fail = (reason: unknown): void => this.#fail(this.host.errorOf(reason));
    try {
      void this.jobs.run((jobs) => (this.canBeDisowned(jobs) ? undefined : this.#endWatches()))?.catch(fail);
    } catch (reason) {
      fail(reason);
    }
  }

  ended(reason: ApiError): void {
    this.#fail(reason);
    this.workers.close();
  }

  #fail(reason: ApiError): void {
    this.claims.fail(reason);
    this.workers.fail(reason);
    for (const reject of this.#parked) reject(reason);
  }

  #endWatches(): undefined {
    for (const listener of this.#watches) listener();
    this.#watches.clear();
  }
}

function firstOutcome<Outcome>(outcomes: Map<Uuid, Outcome>, attemptId: Uuid, change: () => Outcome): Outcome {
  let outcome = outcomes.get(attemptId);
  if (outcome !== undefined) return outcome;
  outcomes.set(attemptId, (outcome = change()));
  if (outcomes.size > OUTCOMES_MAX) outcomes.delete(outcomes.keys().next().value!);
  return outcome;
}
