import { channelFor, sleep, withConditions, workersGroup } from '@trunkline/kernel';
import type { BusContext } from '../../core/context.js';
import { isTracked } from '../../core/contracts/contract.js';
import type { Delivery, GroupSubscription, OutgoingMessage, SubscriptionStatus } from '../../core/engine.js';
import { TrunklineError } from '../../core/errors/error.js';
import { HEADER } from '../../core/messages/headers.js';
import { headerText } from '../../core/messages/message.js';
import { forwarderSubscription } from '../log-store/delays/delay-log.js';
import type { Delays } from '../log-store/delays/delays.js';
import type { LogStore } from '../log-store/log-store.js';
import { contractNameOf } from '../prepared-job-router.js';
import type { AnyQueue, JobStoreBackend } from '../queue-backend.js';
import type { StoreSelector } from '../store-selector.js';
import { DUE_SOON_MS, dueAtMsOf, readDueJobs } from './due-jobs.js';
import { withHistory } from './job-import.js';
import { sendIfDeduplicated, sendOnce } from './send-once.js';
import { engineFor } from '../../core/engine-roles.js';

/** How often the workers of a moved queue look for jobs whose sends were still in flight during the move. */
const CHECK_MS = 30_000;
const RETRY_MS = 3_000;
const DRAIN_POLL_MS = 500;
const BATCH_JOBS = 200;
/** A send on the log-based store writes to the state log before it sends its job. This is longer than that send takes. */
const STATE_QUIET_MS = 120_000;

interface LeftoverDependencies extends Pick<BusContext, 'engine' | 'clock' | 'logger' | 'shared'> {
  readonly logStore: LogStore;
  readonly delays: Delays;
  readonly stores: StoreSelector;
}

interface WorkedQueue {
  readonly queue: AnyQueue;
  readonly store: JobStoreBackend;
}

/** `none`: no queue has a trace of the log-based store, so no job can arrive there later. */
type CheckResult = 'none' | 'copied' | 'pending';

/** Copies into the job store what waits beside a queue: in its delay logs, its native delays and `<queue>.high`. */
export class Leftovers {
  readonly #queues = new Map<string, WorkedQueue>();
  /** The queues that are being emptied. */
  readonly #draining = new Map<string, Promise<void>>();
  readonly #failures = new Map<string, string>();
  readonly #closing = new AbortController();
  #wake: AbortController | undefined;
  #isRunning = false;

  constructor(private readonly deps: LeftoverDependencies) {}

  /** This process has a worker for the queue on the job store. */
  watch(queue: AnyQueue, store: JobStoreBackend): void {
    if (this.deps.engine.capabilities.jobs === undefined) return;
    this.#queues.set(queue.name, { queue, store });
    this.#wake?.abort();
    if (!this.#isRunning) void this.#run();
  }

  /** Copies a job of a delay log, if this process uses its queue and that has moved. */
  async copy(job: OutgoingMessage, dueAtMs: number): Promise<boolean> {
    const { stores } = this.deps;
    const name = contractNameOf(job);
    const worked = this.#queues.get(name);
    const queue = worked?.queue ?? stores.loggedQueueOf(name);
    const store = worked?.store ?? (queue && (await stores.find(name, queue)));
    if (queue === undefined || store === undefined) return false;
    await this.#copy({ queue, store }, job, dueAtMs);
    return true;
  }

  /** Copies all that waits beside a queue now, except in the shared delay log, which the workers forward. */
  async copyAll(queue: AnyQueue, store: JobStoreBackend): Promise<void> {
    await this.#copyAll({ queue, store }, await this.#existingChannels());
  }

  /** Whether jobs of any queue wait in the shared delay log. */
  async hasSharedJobs(): Promise<boolean> {
    const { hasChannel, lag } = engineFor(this.deps.engine, 'rest').capabilities;
    const log = this.deps.shared.delays;
    return (await hasChannel(log)) && (await lag(log, forwarderSubscription(log).mode.group)) !== 0;
  }

  status(): Pick<SubscriptionStatus, 'state' | 'reason'> {
    return withConditions({ state: 'running' }, [...this.#failures.values()]);
  }

  /** It does not wait, because an interrupted copy is repeated. */
  close(): void {
    this.#closing.abort();
  }

  async #run(): Promise<void> {
    const { clock, engine } = this.deps;
    const { signal } = this.#closing;
    this.#isRunning = true;
    do {
      await Promise.resolve(); // The workers that start together share a check.
      const wake = (this.#wake = new AbortController());
      const result = await this.#check(wake.signal);
      const isFinal = result === 'none' || (result === 'copied' && !engine.capabilities.multiProcess);
      if (isFinal && !wake.signal.aborted) break;
      await sleep(clock, result === 'pending' ? RETRY_MS : CHECK_MS, signal, wake.signal);
    } while (!signal.aborted);
    this.#isRunning = false;
  }

  /** Stops waiting for the copies when `wake` is aborted. */
  async #check(wake: AbortSignal): Promise<CheckResult> {
    const { shared, delays, clock } = this.deps;
    let existing: ReadonlySet<string> | undefined;
    try {
      if (!(await this.#mayExist())) return 'none';
      existing = await this.#existingChannels();
    } catch {
      return 'pending'; // The workers report an outage.
    }
    if (existing?.has(shared.delays) === true && (await this.hasSharedJobs().catch(() => false))) delays.forward([]);
    for (const [name, worked] of this.#queues) {
      if (this.#draining.has(name) || this.#closing.signal.aborted) continue;
      const draining = this.#drain(worked, existing).finally(() => this.#draining.delete(name));
      this.#draining.set(name, draining);
    }
    await Promise.race([Promise.all(this.#draining.values()), sleep(clock, RETRY_MS, this.#closing.signal, wake)]);
    if (this.#draining.size > 0 || this.#failures.size > 0) return 'pending';
    return existing === undefined || this.#hasLogs(existing) ? 'copied' : 'none';
  }

  /** Undefined on an engine with native delays, which has no delay logs. */
  async #existingChannels(): Promise<ReadonlySet<string> | undefined> {
    const { nativeDelay, listChannels } = engineFor(this.deps.engine, 'rest').capabilities;
    return nativeDelay ? undefined : new Set((await listChannels()).map(({ channel }) => channel));
  }

  /** Whether any of these channels is one in which the log-based store keeps delayed or high-priority jobs. */
  #hasLogs(existing: ReadonlySet<string>): boolean {
    const logs = [...this.#queues.keys()].flatMap((queue) => [channelFor(queue, 'delays'), channelFor(queue, 'high')]);
    return [this.deps.shared.delays, ...logs].some((log) => existing.has(log));
  }

  async #mayExist(): Promise<boolean> {
    const moves = this.deps.engine.capabilities.jobs?.moves;
    if (moves?.hasLeftovers === undefined || this.#draining.size > 0 || this.#failures.size > 0) return true;
    try {
      return await moves.hasLeftovers([...this.#queues.keys()]);
    } catch (reason) {
      if (TrunklineError.from(reason, 'ENGINE_UNAVAILABLE').retriable) throw reason;
      return true; // The check of each queue reports a missing right.
    }
  }

  async #drain(worked: WorkedQueue, existing: ReadonlySet<string> | undefined): Promise<void> {
    const { queue } = worked;
    try {
      await this.#copyAll(worked, existing);
      this.#failures.delete(queue.name);
    } catch (reason) {
      this.#fail(queue.name, reason);
    }
    if (!isTracked(queue)) return;
    await this.deps.logStore.tracked.forget(queue.name);
    if (this.#failures.has(queue.name) || this.#closing.signal.aborted) return;
    const moves = this.deps.engine.capabilities.jobs?.moves;
    await moves?.discardState?.(queue.name, STATE_QUIET_MS).catch(() => {}); // The next check repeats it.
  }

  async #copyAll(worked: WorkedQueue, existing: ReadonlySet<string> | undefined): Promise<void> {
    const { queue } = worked;
    const high = channelFor(queue.name, 'high');
    const channels = queue.priorities ? [queue.name, high] : [queue.name];
    const mode = { kind: 'group', group: workersGroup(queue.name), leases: true } as const;
    const steps = channels.map(async (channel) => {
      if (existing === undefined) return await this.#drainNativeDelays(worked, channel);
      const log = channelFor(channel, 'delays');
      if (!existing.has(log)) return;
      await this.#copyDueJobs(worked, channel, log);
      await this.#drainLog(worked, channel, forwarderSubscription(log));
    });
    const drainHigh = async (): Promise<void> => {
      const exists = existing?.has(high) ?? (await this.deps.engine.capabilities.hasChannel(high));
      if (exists) await this.#drainLog(worked, high, { channels: [high], mode, order: 'key' });
    };
    if (queue.priorities) steps.push(drainHigh());
    const failed = (await Promise.allSettled(steps)).find((result) => result.status === 'rejected');
    if (failed !== undefined) throw failed.reason;
  }

  #fail(queue: string, reason: unknown): void {
    if (this.#closing.signal.aborted) return;
    const error = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE');
    const failure = `${queue}: jobs of the log-based store cannot be copied to the job store: ${error.message}`;
    if (!this.#failures.has(queue)) this.deps.logger.warn(`${failure}; retrying`);
    this.#failures.set(queue, failure);
  }

  async #drainNativeDelays(worked: WorkedQueue, channel: string): Promise<void> {
    const moves = this.deps.engine.capabilities.jobs?.moves;
    while (moves?.delayed !== undefined && !this.#closing.signal.aborted) {
      const batch = await moves.delayed(channel, BATCH_JOBS);
      if (batch.messages.length === 0) return;
      await Promise.all(batch.messages.map(({ notBeforeMs = 0, ...job }) => this.#copy(worked, job, notBeforeMs)));
      await batch.remove();
    }
  }

  /**
   * The store starts an overdue job when it arrives, and the group delivers a delay log in no particular order. So every
   * worker first copies these jobs by their times, and the group's copies of them are dropped as duplicates.
   */
  async #copyDueJobs(worked: WorkedQueue, channel: string, log: string): Promise<void> {
    const { signal } = this.#closing;
    if ((worked.queue.retentionMs ?? Infinity) < DUE_SOON_MS) return; // Its dedupe window could end between the copies.
    const jobs = await readDueJobs(this.deps, log, signal);
    for (let at = 0; at < jobs.length && !signal.aborted; at += BATCH_JOBS) {
      const batch = jobs.slice(at, at + BATCH_JOBS);
      await Promise.all(
        batch.map((job) => this.#copy(worked, jobOf(channel, job), dueAtMsOf(job), sendIfDeduplicated)),
      );
    }
  }

  /** Reads a log as a member of its usual group, until that has finished it. Its jobs are those of `channel`. */
  async #drainLog(worked: WorkedQueue, channel: string, source: GroupSubscription): Promise<void> {
    const { engine, clock } = this.deps;
    const { signal } = this.#closing;
    const isEmpty = async (): Promise<boolean> =>
      (await engine.capabilities.lag(source.channels[0]!, source.mode.group)) === 0;
    if (await isEmpty()) return;
    let failure: unknown;
    const options = { ...source, concurrency: BATCH_JOBS, from: 'earliest', skipsInheritedDelays: true } as const;
    const subscription = await engine.subscribe(options, (job: Delivery) => {
      return this.#copy(worked, jobOf(channel, job), dueAtMsOf(job)).catch((reason: unknown) => {
        failure = reason;
        throw reason;
      });
    });
    try {
      do {
        await sleep(clock, DRAIN_POLL_MS, signal);
        const { state, reason } = subscription.status();
        if (failure !== undefined || state === 'failed')
          throw TrunklineError.from(failure ?? reason, 'ENGINE_UNAVAILABLE');
      } while (!signal.aborted && !(await isEmpty()));
    } finally {
      await subscription.close(signal.aborted ? 0 : RETRY_MS);
    }
  }

  async #copy(
    { queue, store }: WorkedQueue,
    job: OutgoingMessage,
    dueAtMs: number,
    send: typeof sendOnce | typeof sendIfDeduplicated = sendOnce,
  ): Promise<void> {
    const headers = new Map(job.headers);
    for (const name of [HEADER.delayFor, HEADER.delayReady, HEADER.delaySlack]) headers.delete(name);
    let message: OutgoingMessage = { ...job, headers, isCopy: true };
    const id = headerText(headers, HEADER.jobId);
    const enqueueId = headerText(headers, HEADER.jobRun);
    if (isTracked(queue) && id !== undefined && enqueueId !== undefined && !headers.has(HEADER.redrives)) {
      const reader = this.deps.logStore.tracked.readerOf(queue);
      await reader.commit();
      const { table } = reader;
      if (!table.isActive(id, enqueueId)) return; // It was cancelled or replaced on the log-based store.
      const entry = table.unfinished.get(id);
      if (entry?.run === enqueueId) message = withHistory(message, id, entry);
    }
    await send(this.deps, store, queue, message, dueAtMs);
  }
}

function jobOf(channel: string, { key, value, headers }: Delivery): OutgoingMessage {
  return { channel, value, headers, ...(key !== null && { key }) };
}
