import type { OutgoingMessage } from '@trunkline/bus/engine';
import type { Cluster } from '@trunkline/kafka-client';
import { type Timer, asError } from '@trunkline/kernel';
import type { JobState } from '../job-state.js';
import { type ShareJob, copyOf } from './share-job.js';

export interface ParkedJobsDependencies {
  readonly cluster: Cluster;
  readonly lockMs: () => number;
  readonly publish: (message: OutgoingMessage) => Promise<void>;
  /** Accepts a job whose copy is stored. */
  readonly accept: (job: ShareJob) => void;
  /** Resolves with the jobs whose lock is lost. */
  readonly renew: (jobs: readonly ShareJob[]) => Promise<readonly ShareJob[]>;
  /** Receives a delayed job when it is due, with the monotonic time of its last renewal. */
  readonly due: (job: ShareJob, renewedMs: number) => void;
}

interface Parked {
  readonly sinceMs: number;
  renewedMs: number;
  /** Set while the job is delayed. */
  timer: Timer | undefined;
  /** Set once the job is to be replaced by a copy with this state. */
  copy: JobState | undefined;
  copying: Promise<void> | undefined;
}

const CHECK_MS = 250;
/** A longer delay uses several timers in a row, because a timer's duration is limited. */
const TIMER_MS_MAX = 3_600_000;

/** Keeps the locks of jobs that are not with the dispatcher: those that are delayed, and those that are being copied. */
export class ParkedJobs {
  /** Why a job's copy cannot be stored. The write is retried for as long as the job's lock lasts. */
  copyError: string | undefined;
  readonly #jobs = new Map<ShareJob, Parked>();
  #timer: Timer | undefined;
  #isRenewing = false;

  constructor(private readonly deps: ParkedJobsDependencies) {}

  get size(): number {
    return this.#jobs.size;
  }

  /** The monotonic time at which the oldest matching job was parked, or `Infinity`. */
  sinceMs(matches: (job: ShareJob) => boolean): number {
    for (const [job, { sinceMs }] of this.#jobs) if (matches(job)) return sinceMs;
    return Infinity;
  }

  /** Holds a job that was just acquired until its due time. */
  delay(job: ShareJob): void {
    const { cluster, due } = this.deps;
    const parked = this.#park(job, cluster.ports.clock.monotonicMs());
    const check = (): void => {
      const leftMs = (job.state.dueMs ?? 0) - cluster.ports.clock.nowMs();
      if (leftMs > 0) parked.timer = cluster.after(Math.min(leftMs, TIMER_MS_MAX), check);
      else if (this.#jobs.delete(job)) due(job, parked.renewedMs);
    };
    check();
  }

  /** Replaces a job by a copy. Resolves after the first attempt, and never rejects. */
  replace(job: ShareJob, state: JobState): Promise<void> {
    const parked = this.#jobs.get(job) ?? this.#park(job, -Infinity);
    parked.timer?.cancel();
    parked.copy ??= state;
    parked.copying ??= this.#copy(job, parked, parked.copy);
    return parked.copying;
  }

  /** Replaces the parked jobs that match by unchanged copies. */
  async replaceAll(matches: (job: ShareJob) => boolean): Promise<void> {
    await Promise.all([...this.#jobs.keys()].filter(matches).map((job) => this.replace(job, job.state)));
  }

  close(): void {
    this.#timer?.cancel();
    for (const job of this.#jobs.keys()) this.#drop(job);
  }

  #park(job: ShareJob, renewedMs: number): Parked {
    const sinceMs = this.deps.cluster.ports.clock.monotonicMs();
    const parked = { sinceMs, renewedMs, timer: undefined, copy: undefined, copying: undefined };
    this.#jobs.set(job, parked);
    this.#timer ??= this.deps.cluster.after(CHECK_MS, () => this.#check());
    return parked;
  }

  #drop(job: ShareJob): void {
    this.#jobs.get(job)?.timer?.cancel();
    this.#jobs.delete(job);
  }

  async #copy(job: ShareJob, parked: Parked, state: JobState): Promise<void> {
    try {
      await this.deps.publish(copyOf(job, state));
      this.#drop(job);
      this.deps.accept(job);
    } catch (reason) {
      this.copyError = `cannot requeue a job of ${job.record.topic}: ${asError(reason).message}`;
    } finally {
      parked.copying = undefined;
    }
  }

  #check(): void {
    const { cluster, lockMs } = this.deps;
    this.#timer = this.#jobs.size === 0 ? undefined : cluster.after(CHECK_MS, () => this.#check());
    const copies = [...this.#jobs].filter(([, { copy }]) => copy !== undefined);
    if (copies.length === 0) this.copyError = undefined;
    for (const [job, { copy }] of copies) void this.replace(job, copy!);
    const nowMs = cluster.ports.clock.monotonicMs();
    const aging = [...this.#jobs].filter(([, { renewedMs }]) => nowMs - renewedMs >= lockMs() / 3);
    if (aging.length > 0 && !this.#isRenewing) void this.#renew(new Map(aging), nowMs);
  }

  async #renew(jobs: ReadonlyMap<ShareJob, Parked>, nowMs: number): Promise<void> {
    this.#isRenewing = true;
    // After a failure, the next check tries again.
    const lost = await this.deps.renew([...jobs.keys()]).catch(() => undefined);
    this.#isRenewing = false;
    if (lost === undefined) return;
    for (const parked of jobs.values()) parked.renewedMs = nowMs;
    for (const job of lost) this.#drop(job);
  }
}
