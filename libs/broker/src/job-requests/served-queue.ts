import type { ApiError, Uuid } from '@trunkline/kernel';
import type { JobComponents, JobHost } from './dependencies.js';
import type { HostedJob, JobOperations, JobPartition, JobWatcher } from '../jobs/job-partition.js';
import { ParkedClaims } from './parked-claims.js';
import { Workers } from './workers.js';

/** The outcomes that are remembered for repeated calls. */
const OUTCOMES_MAX = 1_000;
export const CHECK_INTERVAL_MS = 1_000;

/** Gets the job that has finished, or the reason why the wait has ended. */
export type FinishListener = (outcome: HostedJob | ApiError) => void;

/** What the clients of one partition have in progress during a leader epoch: workers, claims and waits for results. */
export class ServedQueue implements JobWatcher {
  readonly workers: Workers;
  readonly claims: ParkedClaims;
  readonly #waits = new Map<string, Set<FinishListener>>();
  readonly #watches = new Set<(error?: ApiError) => void>();
  readonly #outcomes = new Map<Uuid, number>();
  readonly #purges = new Map<Uuid, Promise<number>>();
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

  canBeDisowned({ isUntouched }: JobOperations): boolean {
    return isUntouched && this.jobs.partition.config.moved === undefined;
  }

  /**
   * Calls `listener` once: after a {@link check} has found that the queue can no longer be disowned, or with the reason
   * why it is no longer served. Returns a function that removes it.
   */
  onKept(listener: (error?: ApiError) => void): () => void {
    this.#watches.add(listener);
    return () => void this.#watches.delete(listener);
  }

  /** Runs `change` unless it has run for this id, and returns its first outcome. */
  once(attemptId: Uuid, change: () => number): number {
    let outcome = this.#outcomes.get(attemptId);
    if (outcome !== undefined) return outcome;
    this.#outcomes.set(attemptId, (outcome = change()));
    if (this.#outcomes.size > OUTCOMES_MAX) this.#outcomes.delete(this.#outcomes.keys().next().value!);
    return outcome;
  }

  /** Like {@link once}, for a purge. A repeated call joins the purge in progress, and continues one that has failed. */
  async purge(attemptId: Uuid, includesDelayed: boolean): Promise<number> {
    const outcome = this.#outcomes.get(attemptId) ?? this.#purges.get(attemptId);
    if (outcome !== undefined) return await outcome;
    const purging = this.jobs.purge(includesDelayed);
    this.#purges.set(attemptId, purging);
    try {
      const count = await purging;
      return this.once(attemptId, () => count);
    } finally {
      this.#purges.delete(attemptId);
    }
  }

  available(): void {
    this.claims.serve();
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

  /** Fails the calls that wait if the partition cannot serve. Nothing else would tell them of a leader that is cut off. */
  check(): void {
    const nowMs = this.components.clock.monotonicMs();
    if (nowMs - this.#checkedMs < CHECK_INTERVAL_MS) return;
    this.#checkedMs = nowMs;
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
    for (const listeners of this.#waits.values()) for (const listener of listeners) listener(reason);
    this.#waits.clear();
    this.#endWatches(reason);
  }

  #endWatches(error?: ApiError): undefined {
    for (const listener of this.#watches) listener(error);
    this.#watches.clear();
  }
}
