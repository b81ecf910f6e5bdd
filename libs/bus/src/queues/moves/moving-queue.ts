import { sleep, workersGroup } from '@trunkline/kernel';
import type { DeliverySource } from '../../pipeline/consume/delivery-source.js';
import { deadLetterSpec } from '../../core/dead-letter-channels.js';
import { isTracked } from '../../core/contracts/contract.js';
import { kindInHeaders } from '../../core/contracts/job-kinds.js';
import type { ChannelSpec, Delivery } from '../../core/engine.js';
import { TrunklineError } from '../../core/errors/error.js';
import type { Backlog } from '../../core/monitoring/metrics.js';
import type { EnqueueOptions, TrackedEnqueueOptions } from '../../core/options/send-options.js';
import { IdleWaiter } from '../../core/waiting.js';
import type { BeforeMove, LogStore } from '../log-store/log-store.js';
import type { AnyTrackedQueue, EnqueuedJob } from '../tracked/job-types.js';
import type {
  AnyQueue,
  HandledKinds,
  JobOperations,
  JobsOperations,
  MovingBackend,
  QueueBackend,
  ScheduleDefinition,
  ScheduleRunner,
  JobStoreBackend,
} from '../queue-backend.js';
import { EarlyOutput, type EarlyOutputDependencies } from './early-output.js';
import { withInterimRetention } from './interim-retention.js';
import { type ImportDependencies, finishMove } from './job-import.js';
import { KindlessJobs } from './kindless-jobs.js';
import { movingSchedule } from './moving-schedule.js';
import { type WorkerMoveDependencies, MovingSource } from './moving-source.js';
import { IDLE_POLL_MS, StageGate, hasMoved } from './stage-gate.js';
import { takeIfUnread } from './unread-queue.js';

export interface MoveDependencies extends ImportDependencies, WorkerMoveDependencies, EarlyOutputDependencies {}

/**
 * A queue that is on the log-based store, but that a worker may move to the job store at any time. Calls wait while that
 * happens, and keep their order.
 */
export class MovingQueue implements MovingBackend {
  readonly gate: StageGate;
  #moved: JobStoreBackend | undefined;
  #arriving: Promise<JobStoreBackend> | undefined;
  #waiting: { readonly start: (store: QueueBackend) => void; readonly fail: (reason: unknown) => void }[] = [];
  /** The calls that are in progress on the log-based store. */
  #running = 0;
  /** The calls whose wait has ended, and that start in one of the next microtasks. */
  #resuming = 0;
  readonly #noneRunning = new IdleWaiter(() => this.#running + this.#resuming === 0);
  readonly #noneWaiting = new IdleWaiter(() => this.#waiting.length + this.#resuming === 0);
  /** Each aborts a wait for a result on the log-based store. */
  readonly #resultWaits = new Set<AbortController>();
  #isPolling = false;
  #isMover = false;
  #hasSent = false;
  /** Whether its worker has received a job with a kind. The log is then a copy of a queue whose workers know kinds. */
  #hasKinds = false;

  /** `open` gives the queue's place in the job store once it has moved. */
  constructor(
    private readonly deps: MoveDependencies,
    readonly queue: AnyQueue,
    readonly open: () => Promise<JobStoreBackend>,
  ) {
    this.gate = new StageGate(deps.clock, deps.moves, queue.name);
  }

  get moved(): JobStoreBackend | undefined {
    return this.#moved;
  }

  get canMove(): boolean {
    return this.deps.moves.takesQueues;
  }

  channelsOf(queue: AnyQueue): readonly ChannelSpec[] {
    return (this.#moved ?? this.deps.logStore).channelsOf(queue);
  }

  enqueue(queue: AnyQueue, payload: unknown, options: EnqueueOptions): Promise<unknown> {
    return this.#run((store) =>
      store === this.#moved
        ? store.enqueue(queue, payload, options)
        : this.#forSending(queue).enqueue(queue, payload, options, this.#beforeMove),
    );
  }

  enqueueTracked(queue: AnyTrackedQueue, payload: unknown, options: TrackedEnqueueOptions): Promise<EnqueuedJob> {
    return this.#run((store) =>
      store === this.#moved
        ? store.enqueueTracked(queue, payload, options)
        : this.#forSending(queue).enqueueTracked(queue, payload, options, this.#beforeMove),
    );
  }

  job(queue: AnyTrackedQueue, id: string): JobOperations {
    return {
      status: (options) => this.#run((store) => store.job(queue, id).status(options)),
      change: (change) => this.#run((store) => store.job(queue, id).change(change)),
      retryWith: (payload) => this.#run((store) => store.job(queue, id).retryWith(payload)),
      remove: () => this.#run((store) => store.job(queue, id).remove()),
      result: async (signal) => {
        const { result } = await this.#run(async (store) => ({ result: this.#result(store, queue, id, signal) }));
        return await result;
      },
    };
  }

  jobs(queue: AnyTrackedQueue): JobsOperations {
    return {
      counts: (filter) => this.#run((store) => store.jobs(queue).counts(filter)),
      list: (options) => this.#run((store) => store.jobs(queue).list(options)),
      purge: (options) => this.#run((store) => store.jobs(queue).purge(options)),
      clean: (options) => this.#run((store) => store.jobs(queue).clean(options)),
    };
  }

  backlog(queue: AnyQueue): Promise<Backlog> {
    return this.#run((store) => store.backlog(queue));
  }

  sourceOf(queue: AnyQueue, kinds?: HandledKinds, features?: () => readonly string[]): DeliverySource {
    if (this.#moved !== undefined) return this.#moved.sourceOf(queue, kinds);
    const { deps } = this;
    const interim = withInterimRetention(queue);
    const outputs = this.canMove && isTracked(interim) ? new EarlyOutput(deps, interim) : undefined;
    const before = deps.logStore.sourceWith(interim, outputs, this.canMove ? kinds : undefined);
    const kindless = new KindlessJobs(deps.clock, kinds);
    const divertKindless = (job: Delivery): Promise<void> | undefined => {
      if (kindInHeaders(job.headers) === '') return kindless.divert(job);
      this.#hasKinds = true;
      return undefined;
    };
    return new MovingSource(deps, this, queue, {
      before: { ...before, divert: (job, consumer) => before.divert?.(job, consumer) ?? divertKindless(job) },
      features,
      problem: () => kindless.problem,
      after: async (store) => store.sourceOf(queue, kinds),
    });
  }

  schedule(schedule: ScheduleDefinition): ScheduleRunner {
    return movingSchedule(this.deps, this, schedule);
  }

  async moveIfUnread(): Promise<void> {
    if (!this.canMove) return;
    if ((await this.settled()) === undefined) {
      const isMover = await takeIfUnread(this.deps, this.queue);
      if (!isMover && !hasMoved(await this.gate.afterHold())) return;
      await this.arrive(isMover);
    }
    // The worker that took the queue may have died before it completed the move. An untracked one has nothing to import.
    if (!isTracked(this.queue)) await this.deps.moves.finish(this.queue.name);
  }

  async isHeld(): Promise<boolean> {
    return this.#moved === undefined && !this.gate.isOpen && (await this.gate.ask()) === 'held';
  }

  /** Resolves with the job store if the queue has moved, after any move that is in progress. */
  settled(): Promise<JobStoreBackend | undefined> {
    return this.#run(async () => this.#moved);
  }

  /** Call it once the stage says that the queue has moved. `isMover` tells that this process has moved it. */
  arrive(isMover = false): Promise<JobStoreBackend> {
    this.#isMover ||= isMover;
    this.#arriving ??= this.#arrive().catch((reason: unknown) => {
      this.#arriving = undefined;
      throw TrunklineError.from(reason, 'ENGINE_UNAVAILABLE');
    });
    return this.#arriving;
  }

  idle(): Promise<void> {
    return this.#noneWaiting.wait();
  }

  get #beforeMove(): BeforeMove | undefined {
    return this.canMove ? { acceptsKinds: this.#hasKinds } : undefined;
  }

  #forSending(queue: AnyQueue): LogStore {
    const { channels, logger, logStore } = this.deps;
    if (this.#hasSent || !this.canMove) return logStore;
    this.#hasSent = true;
    if (queue.maxWaiting !== undefined)
      logger.warn(`${queue.name}: maxWaiting has no effect until the queue has moved to the job store`);
    // A broker keeps the unfinished jobs of a plain topic that has this channel, which only a worker would create.
    if (!isTracked(queue)) channels.create([deadLetterSpec(workersGroup(queue.name))]).catch(() => {});
    return logStore;
  }

  async #arrive(): Promise<JobStoreBackend> {
    const { deps, queue } = this;
    await this.#noneRunning.wait();
    const store = await this.open();
    await finishMove(deps, { queue, store, gate: this.gate, isMover: () => this.#isMover });
    this.#moved = store;
    this.#startWaiting(store);
    for (const wait of this.#resultWaits) wait.abort();
    deps.logStore.leave(queue).catch(() => {});
    return store;
  }

  #run<T>(operation: (store: QueueBackend) => Promise<T>): Promise<T> {
    const { logStore, limits } = this.deps;
    const known = this.#moved ?? (this.#waiting.length === 0 && this.gate.isOpen ? logStore : undefined);
    if (known !== undefined && this.#resuming === 0)
      return known === this.#moved ? operation(known) : this.#start(known, operation);
    if (this.#waiting.length >= limits.maxPendingSends) {
      const detail = `${limits.maxPendingSends} calls are already pending (limits.maxPendingSends); await earlier ones first`;
      return Promise.reject(new TrunklineError('OVERLOADED', `${this.queue.name}: ${detail}`));
    }
    const chosen = new Promise<QueueBackend>((resolve, fail) => {
      const start = (store: QueueBackend): void => {
        this.#resuming += 1;
        resolve(store);
      };
      if (known !== undefined) start(known);
      else if (this.#waiting.push({ start, fail }) === 1) this.#wait();
    });
    // A reaction runs in its caller's async context, from which a message takes its flow and its trace.
    return chosen.then((store) => {
      const started = this.#start(store, operation);
      this.#resuming -= 1;
      this.#noneRunning.changed();
      this.#noneWaiting.changed();
      return started;
    });
  }

  async #start<T>(store: QueueBackend, operation: (store: QueueBackend) => Promise<T>): Promise<T> {
    if (store === this.#moved) return await operation(store);
    this.#running += 1;
    try {
      return await operation(store);
    } finally {
      this.#running -= 1;
      this.#noneRunning.changed();
    }
  }

  #wait(): void {
    this.gate
      .afterHold()
      .then(async (stage) => void (stage === 'log' ? this.#startWaiting(this.deps.logStore) : await this.arrive()))
      .catch((reason: unknown) => {
        for (const { fail } of this.#waiting.splice(0)) fail(reason);
        this.#noneWaiting.changed();
      });
  }

  #startWaiting(store: QueueBackend): void {
    for (const { start } of this.#waiting.splice(0)) start(store);
    this.#noneWaiting.changed();
  }

  /** A wait that began on the log-based store continues on the job store. */
  async #result(store: QueueBackend, queue: AnyTrackedQueue, id: string, signal: AbortSignal): Promise<unknown> {
    if (store === this.#moved) return await store.job(queue, id).result(signal);
    signal.throwIfAborted();
    const wait = new AbortController();
    const onAbort = (): void => wait.abort(signal.reason);
    signal.addEventListener('abort', onAbort);
    this.#resultWaits.add(wait);
    void this.#pollForResultWaits(wait.signal);
    try {
      return await store.job(queue, id).result(wait.signal);
    } catch (reason) {
      if (this.#moved === undefined || signal.aborted) throw reason;
      return await this.#moved.job(queue, id).result(signal);
    } finally {
      signal.removeEventListener('abort', onAbort);
      this.#resultWaits.delete(wait);
      wait.abort();
    }
  }

  /** Without a worker or further calls, nothing else in this process would notice the move. */
  async #pollForResultWaits(first: AbortSignal): Promise<void> {
    if (this.#isPolling) return;
    this.#isPolling = true;
    for (let signal: AbortSignal | undefined = first; signal !== undefined;) {
      await sleep(this.deps.clock, IDLE_POLL_MS, signal);
      try {
        if (!signal.aborted && hasMoved(await this.gate.ask())) await this.arrive();
      } catch {
        // The wait outlasts an outage.
      }
      signal = [...this.#resultWaits].findLast((wait) => !wait.signal.aborted)?.signal;
    }
    this.#isPolling = false;
  }
}
