import type { Eviction } from '@trunkline/job-store';
import {
  ApiError,
  asError,
  type Epoch,
  ExponentialBackoff,
  type Offset,
  PausableClock,
  type Timer,
} from '@trunkline/kernel';
import type { AppendInfo } from '@trunkline/broker-log';
import { JOB_STORE_CONFIG } from '@trunkline/broker-metadata';
import type { RecordBatch } from '@trunkline/kafka-records';
import type { Partition } from '../replica/partition.js';
import type { PartitionWatcher } from '../replica/partition-types.js';
import type { QueueHooks } from '../replica/queue-hooks.js';
import { isInternalBatch } from './internal-batch.js';
import { JobEvents } from './job-events.js';
import { JobLeader } from './job-leader.js';
import type { MemoryUser } from './job-memory.js';
import type { JobServices } from './job-services.js';
import { firstQueueOffset, loadJournal } from './load-journal.js';
import { runSliced } from './sliced-steps.js';

export interface QueueLoaderServices extends JobServices {
  /** Returns the error for new jobs of a queue that has used up its share of the memory. */
  readonly fullError: (queue: QueueLoader) => ApiError;
  readonly onClosed: (queue: QueueLoader) => void;
}

const RELOAD_BACKOFF = { initialMs: 1_000, maxMs: 60_000 } as const;
/** A shorter load, such as that of a new queue, is not a problem. */
const SLOW_LOAD_MS = 1_000;

/** Throws unless this broker leads the partition, and its topic is a queue of the job store. */
export function mustLeadQueue(partition: Partition): void {
  partition.mustLead();
  if (partition.config.isQueue === true) return;
  throw new ApiError('INVALID_TOPIC_EXCEPTION', `${partition.topic} is not a queue: ${JOB_STORE_CONFIG} is false`);
}

/** A queue's partition during one leader epoch. It loads the jobs, and loads them again after a failure. */
export class QueueLoader implements QueueHooks, PartitionWatcher, MemoryUser {
  /** Defined while the jobs are loaded. */
  leader: JobLeader | undefined;
  readonly #epoch: Epoch;
  readonly #backoff = new ExponentialBackoff(RELOAD_BACKOFF);
  #loading: Promise<void> | undefined;
  #loadStartedMs = 0;
  #failure: ApiError | undefined;
  #reload: Timer | undefined;
  #closed: ApiError | undefined;

  constructor(
    readonly partition: Partition,
    private readonly services: QueueLoaderServices,
  ) {
    this.#epoch = partition.leaderEpoch;
    partition.queue = this;
    partition.log.onExpired = (segments) => void this.leader?.expire(segments);
    partition.watch(this);
    this.#startLoading();
  }

  /** What keeps jobs of this partition from running, or removed ones from leaving the disk. */
  get problem(): string | undefined {
    const isSlow = !this.isLoaded && this.services.clock.monotonicMs() - this.#loadStartedMs >= SLOW_LOAD_MS;
    return this.#failure?.detail ?? (isSlow ? 'its jobs are being loaded, and requests wait' : this.leader?.problem);
  }

  /** Until then, the number of its jobs is unknown. */
  get isLoaded(): boolean {
    return this.leader?.isRecovering === false;
  }

  get isShrinking(): boolean {
    return this.leader?.isShrinking ?? true;
  }

  get isReplaying(): boolean {
    return this.leader === undefined;
  }

  find(): JobLeader | Promise<JobLeader> {
    if (this.leader !== undefined) return this.leader;
    if (this.#closed !== undefined) throw this.#closed;
    if (this.#loading !== undefined) return this.#loading.then(() => this.find());
    throw new ApiError('KAFKA_STORAGE_ERROR', `queue ${this.partition.name}: ${this.problem}`);
  }

  admit(batch: RecordBatch): void {
    const { memory, compression } = this.services;
    memory.reclaim();
    if (!memory.rejects(this)) return;
    // The retry of a stored batch must succeed, or its sender would take a job that runs for rejected.
    if (this.partition.log.isDuplicate?.(batch) === true) return;
    // A service stores its schedules when it starts, and it must start to drain the queue.
    if (!memory.isExhausted && isInternalBatch(batch, compression)) return;
    throw this.services.fullError(this);
  }

  evict(eviction: Eviction): number {
    return this.leader?.evict(eviction) ?? 0;
  }

  appended(): void {
    this.leader?.update();
  }

  hasAdded({ baseOffset, lastOffset, duplicate }: AppendInfo): boolean {
    return !duplicate && this.leader?.hasAdded(baseOffset, lastOffset) === true;
  }

  async release(offset: Offset): Promise<void> {
    await (await this.find()).release(offset);
  }

  moved(): void {
    if (this.verify()) this.leader?.watermarkMoved();
  }

  /** Closes the queue if its leader epoch has ended or its topic is no longer marked. Returns whether it is open. */
  verify(): boolean {
    try {
      this.#checkLeadership();
    } catch (reason) {
      this.close(reason as ApiError);
    }
    return this.#closed === undefined;
  }

  close(reason: ApiError): void {
    if (this.#closed !== undefined) return;
    this.#closed = reason;
    const { partition } = this;
    partition.queue = undefined;
    partition.log.onExpired = undefined;
    partition.unwatch(this);
    this.#reload?.cancel();
    this.services.onClosed(this);
    this.#unload(reason);
  }

  #checkLeadership(): void {
    if (this.#closed !== undefined) throw this.#closed;
    mustLeadQueue(this.partition);
    if (this.partition.leaderEpoch === this.#epoch) return;
    throw new ApiError('NOT_LEADER_OR_FOLLOWER', `${this.partition.name} has a new leader epoch`);
  }

  #startLoading(): void {
    this.#loadStartedMs = this.services.clock.monotonicMs();
    this.#loading = this.#load()
      .catch((reason: unknown) => this.#fail(reason))
      .finally(() => (this.#loading = undefined));
  }

  async #load(): Promise<void> {
    const { partition, services } = this;
    const checkLeadership = (): void => this.#checkLeadership();
    const nextSlice = (): Promise<void> => services.scheduler.run(() => {}).then(checkLeadership);
    const events = new JobEvents((reason) =>
      services.onProblem(partition, `a watcher failed: ${asError(reason).stack}`),
    );
    const { random, clock, memory } = services;
    const options = { seed: random.below(2 ** 31), epoch: random.uuid(), isJournaled: true, listener: events };
    const charge = (bytes: number): void => {
      if (this.#closed === undefined) memory.charge(this, bytes);
    };
    const { replay, ...loaded } = await loadJournal(
      partition.log,
      options,
      nextSlice,
      firstQueueOffset(partition),
      charge,
    );
    const leaseClock = new PausableClock(clock);
    const machine = await runSliced(
      replay.finishInSteps({ wallMs: clock.nowMs(), monotonicMs: leaseClock.lastMs }),
      clock,
      nextSlice,
    );
    checkLeadership();
    const onFailed = (reason: unknown): void => this.#fail(reason);
    const leader = new JobLeader({
      partition,
      services,
      events,
      loaded,
      machine,
      leaseClock,
      charge,
      checkLeadership,
      onFailed,
    });
    this.leader = leader;
    leader.update();
    // The failure stays in health until the records that may have caused it are indexed.
    void leader.whenIndexed().then(
      () => (this.#failure = undefined),
      () => {},
    );
  }

  #fail(reason: unknown): void {
    if (!this.verify()) return;
    const problem = `its jobs are unavailable until they can be loaded: ${asError(reason).message}`;
    this.#failure = new ApiError('KAFKA_STORAGE_ERROR', problem, { cause: reason });
    this.services.onProblem(this.partition, problem);
    this.#unload(this.#failure);
    this.#reload?.cancel();
    this.#reload = this.services.clock.after(this.#backoff.next(), () => this.#startLoading());
  }

  #unload(reason: ApiError): void {
    const { leader } = this;
    this.leader = undefined;
    leader?.close(reason);
    this.services.memory.remove(this);
  }
}
