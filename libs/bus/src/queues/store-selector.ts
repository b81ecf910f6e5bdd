import { channelsOf } from '../core/channels.js';
import type { BusContext } from '../core/context.js';
import type { ChannelSpec } from '../core/engine.js';
import { TrunklineError } from '../core/errors/error.js';
import type { JobStore, EngineQueue } from '../core/port/job-store.js';
import type { AnyQueue, MovingBackend, MovingStores, QueueBackend, JobStoreBackend } from './queue-backend.js';
import type { PendingOperations } from '../core/lifetime/pending-operations.js';
import type { SetUpWaits } from '../core/lifetime/set-up-waits.js';

export interface SelectorDependencies extends Pick<BusContext, 'engine' | 'groupService' | 'clock' | 'logger'> {
  readonly setUps: SetUpWaits;
  readonly sendSteps: PendingOperations;
  readonly logStore: QueueBackend;
  readonly movingStores: MovingStores;
  readonly serverStore: (channel: string, stored: EngineQueue) => JobStoreBackend;
}

/** How often a process that uses a queue of the job store checks that it has not been migrated to partitions. */
const RECHECK_MS = 5_000;

/** Undefined stands for the log-based store. */
type Choice = JobStoreBackend | undefined;

export interface FoundSchedule {
  readonly name: string;
  /** The queue of its service's schedules. */
  readonly channel: string;
  readonly store: JobStoreBackend;
}

/** The queue that holds the ticks of all schedules of a service on the server-side store. */
export function schedulesChannel(service: string): string {
  return `${service}.tl-schedules`;
}

/**
 * Chooses the store of each queue when it is first used. A queue is on the server-side store if the engine has one and
 * that store owns the queue's channel. Any other queue may move there later, unless its workers own partitions.
 */
export class StoreSelector {
  readonly #chosen = new Map<string, Choice>();
  readonly #opening = new Map<string, Promise<Choice>>();
  /** The queues whose opening an operation has waited for. A shutdown does not wait for those that only a start needs. */
  readonly #awaited = new Set<string>();
  readonly #moving = new Map<string, MovingBackend>();
  /** The queues whose workers in this process own partitions. */
  readonly #needingLog = new Set<string>();
  readonly #checkedMs = new Map<string, number>();
  readonly #storedSchedules = new Set<string>();

  constructor(private readonly deps: SelectorDependencies) {}

  /** Whether this queue, or the schedule with these ticks, is known to be on the server-side store. */
  isStored(name: string): boolean {
    return (this.#chosen.get(name) ?? this.#moving.get(name)?.moved) !== undefined || this.#storedSchedules.has(name);
  }

  /**
   * Calls `operation` with the queue's store, synchronously if that is known. Operations that wait for the choice start
   * in call order, and before any later one.
   */
  use<T>(queue: AnyQueue, operation: (store: QueueBackend) => Promise<T>): Promise<T> {
    if (!this.#chosen.has(queue.name)) this.#awaited.add(queue.name);
    return this.#use(queue, operation, 0);
  }

  /** Like `use`, but waits out an outage for as long as any send does. A shutdown can give up the store's waits. */
  send<T>(queue: AnyQueue, operation: (store: QueueBackend) => Promise<T>): Promise<T> {
    return this.deps.sendSteps.track(queue.name, this.#use(queue, operation, undefined));
  }

  #use<T>(queue: AnyQueue, operation: (store: QueueBackend) => Promise<T>, timeoutMs: number | undefined): Promise<T> {
    const { name } = queue;
    this.#recheck(name);
    const run = (): Promise<T> => operation(this.#chosen.get(name) ?? this.#onLog(queue));
    return this.deps.setUps.wait(`queue ${name}`, () => this.#choose(queue), timeoutMs)?.then(run) ?? run();
  }

  /** Returns undefined if the queue's store is known. */
  #choose(queue: AnyQueue): Promise<Choice> | undefined {
    const { name } = queue;
    const jobs = this.#chosen.has(name) ? undefined : this.#jobs; // Reading the engine's capabilities is not free.
    if (jobs === undefined) return undefined;
    const needsLog = queue.sharing === 'partitions' || this.#needingLog.has(name);
    return this.#open(name, () => (needsLog ? jobs.find(name) : this.#openWhole(jobs, queue)));
  }

  storeOf(queue: AnyQueue): Promise<QueueBackend> {
    return this.#use(queue, (store) => Promise.resolve(store), 0);
  }

  /** The server-side store of a channel, if it has one. Without the queue's contract, nothing is created. */
  async find(channel: string, queue?: AnyQueue): Promise<Choice> {
    const jobs = this.#jobs;
    if (jobs === undefined) return undefined;
    if (queue !== undefined) await this.storeOf(queue);
    else if (!this.#chosen.has(channel)) return await this.#open(channel, () => jobs.find(channel), 'find');
    return this.#chosen.get(channel) ?? (await this.#moving.get(channel)?.settled());
  }

  /** The schedule whose ticks have the name `<service>.<name>.schedule`, if it is on the server-side store. */
  async findSchedule(ticks: string): Promise<FoundSchedule | undefined> {
    const parts = ticks.split('.');
    if (parts.pop() !== 'schedule') return undefined;
    // Both names may contain dots.
    for (let at = 1; at < parts.length; at++) {
      const [channel, name] = [schedulesChannel(parts.slice(0, at).join('.')), parts.slice(at).join('.')];
      if ((await this.deps.engine.capabilities.hasChannel?.(channel)) !== true) continue;
      const store = await this.find(channel);
      if ((await store?.hasKind(name)) === true) return { name, channel, store: store! };
    }
    return undefined;
  }

  /** Undefined unless this process has used the queue on the log-based store. A schedule's ticks are not a queue. */
  movingStoreOf(name: string): MovingBackend | undefined {
    return this.#chosen.has(name) ? this.#moving.get(name) : undefined;
  }

  /** Whether a plain channel without a known contract has become a queue of the server-side store. */
  async hasMoved(channel: string): Promise<boolean> {
    const moves = this.#jobs?.moves;
    return moves !== undefined && (await this.deps.movingStores.hasMoved(moves, channel));
  }

  /** Like `find`, but creates a queue without a contract if it does not exist. */
  async open(channel: string, spec: Omit<ChannelSpec, 'channel'> = {}): Promise<Choice> {
    const jobs = this.#jobs;
    if (jobs === undefined || this.#chosen.has(channel)) return await this.find(channel);
    return await this.#open(channel, () => this.#create(jobs, { ...spec, channel, isWork: true }), 'open');
  }

  /** Makes the next use open the queue again. Returns false if it was not opened on the server-side store. */
  forget(name: string, store: QueueBackend): boolean {
    if (store === this.deps.logStore || store === this.#moving.get(name)) return false;
    if (this.#chosen.get(name) === store) this.#chosen.delete(name);
    return true;
  }

  /** A worker of this process will call {@link moveToLog}. */
  expectLog(name: string): void {
    this.#needingLog.add(name);
  }

  /** Takes the queue from the server-side store if a sender has created it there. Resolves with false if it is too late. */
  async moveToLog(queue: AnyQueue): Promise<boolean> {
    const { name } = queue;
    const jobs = this.#jobs;
    if (jobs === undefined) return true;
    await this.storeOf(queue);
    const isMoved = (await jobs.find(name)) === undefined || (await jobs.disown(name));
    if (isMoved) this.#chosen.set(name, undefined);
    else if (this.#chosen.get(name) === undefined) this.#chosen.delete(name);
    return isMoved;
  }

  /** Applies a worker's `from: 'latest'` to a queue of the server-side store. On a log, the subscription does that. */
  async skipBacklog(queue: AnyQueue): Promise<void> {
    const { name } = queue;
    const { logger } = this.deps;
    await this.storeOf(queue);
    if (this.#chosen.get(name) === undefined) return;
    const count = await this.#jobs?.skipBacklog?.(name);
    if (count === undefined) {
      if (await this.moveToLog(queue))
        logger.warn(`${name}: the queue is log-based, because this server's job store cannot apply from: 'latest'`);
    } else if (count > 0)
      logger.warn(`${name}: cancelled ${count} waiting job(s), because its first worker has from: 'latest'`);
  }

  /** A schedule that already has a channel of its own is on the log-based store until that channel has moved. */
  async storeOfSchedule(name: string, ticks: AnyQueue): Promise<QueueBackend> {
    const { logStore, groupService } = this.deps;
    if (this.#jobs === undefined) return logStore;
    const channel = schedulesChannel(groupService);
    const onLog = (): QueueBackend => this.#movingStore(ticks, () => this.open(channel));
    let store = await this.find(channel).catch(async (reason: unknown) => {
      // Rights that were granted for the log-based store do not cover the service's queue.
      const isDenied = reason instanceof TrunklineError && reason.code === 'ENGINE_REFUSED';
      if (isDenied && (await this.#exists(ticks.name))) return undefined;
      throw reason;
    });
    if ((await store?.hasKind(name)) !== true && (await this.#exists(ticks.name))) return onLog();
    store ??= await this.open(channel);
    if (store !== undefined) this.#storedSchedules.add(ticks.name);
    return store ?? onLog();
  }

  /** Resolves when no send to the server-side store is pending. */
  async idle(): Promise<void> {
    await Promise.allSettled([...this.#awaited].flatMap((name) => this.#opening.get(name) ?? []));
    for (const store of this.#moving.values()) await store.idle().then(() => store.moved?.idle());
    for (const store of this.#chosen.values()) await store?.idle();
  }

  /** A send succeeds on either store, so nothing else shows a process that only sends that its queue has left. */
  #recheck(name: string): void {
    const nowMs = this.deps.clock.monotonicMs();
    const checkedMs = this.#checkedMs.get(name);
    if (checkedMs !== undefined && nowMs - checkedMs < RECHECK_MS) return;
    this.#checkedMs.set(name, nowMs);
    if (checkedMs !== undefined) this.#forgetIfPlain(name).catch(() => {}); // A later use checks again.
  }

  async #forgetIfPlain(name: string): Promise<void> {
    const current = (): Choice => this.#chosen.get(name) ?? this.#moving.get(name)?.moved;
    const store = current();
    if (store === undefined || this.#jobs?.disownDrained === undefined) return;
    if ((await this.#jobs.find(name)) !== undefined || !(await this.#exists(name))) return;
    await store.idle(); // Later calls must not overtake its pending ones.
    if (current() !== store) return;
    this.#chosen.delete(name);
    this.#moving.delete(name);
  }

  /** A queue whose move is unfinished counts as moving, so that this process waits for its jobs or imports them. */
  async #openWhole(jobs: JobStore, queue: AnyQueue): Promise<EngineQueue | undefined> {
    const stored = await this.#create(jobs, channelsOf(queue)[0]!);
    if (stored === undefined) return undefined;
    return (await jobs.moves?.stageOf(queue.name)) === 'importing' ? undefined : stored;
  }

  async #create(jobs: JobStore, spec: ChannelSpec): Promise<EngineQueue | undefined> {
    const stored = await jobs.open(spec);
    if (stored === undefined && jobs.moves?.takesQueues === true && !(await this.#exists(spec.channel))) {
      const { checkError } = jobs.moves;
      const cause =
        checkError === undefined
          ? 'a process of an earlier release may be connected'
          : `the server did not report its clients: ${checkError}`;
      this.deps.logger.warn(`${spec.channel}: the new queue is log-based until its workers move it, because ${cause}`);
    }
    return stored;
  }

  #onLog(queue: AnyQueue): QueueBackend {
    const { name } = queue;
    if (queue.sharing === 'partitions' || this.#needingLog.has(name)) return this.deps.logStore;
    return (
      this.#moving.get(name) ??
      this.#movingStore(queue, async () => {
        const stored = await this.#jobs?.find(name);
        return stored && this.deps.serverStore(name, stored);
      })
    );
  }

  #movingStore(queue: AnyQueue, open: () => Promise<Choice>): QueueBackend {
    const moves = this.#jobs?.moves;
    if (moves === undefined) return this.deps.logStore;
    const store = this.deps.movingStores.create(moves, queue, open);
    this.#moving.set(queue.name, store);
    return store;
  }

  get #jobs(): JobStore | undefined {
    return this.deps.engine.capabilities.jobs;
  }

  /** For an `attempt`, the channel may not exist yet, so only a store that was found is remembered. */
  #open(name: string, open: () => Promise<EngineQueue | undefined>, attempt?: 'find' | 'open'): Promise<Choice> {
    const isFinal = attempt === undefined;
    const key = isFinal ? name : `${attempt} ${name}`;
    let opening = this.#opening.get(key);
    if (opening !== undefined) return opening;
    opening = open().then(
      (stored) => this.#chosen.get(name) ?? (stored && this.#serverStore(name, stored)),
      (reason: unknown) => Promise.reject(TrunklineError.from(reason, 'ENGINE_UNAVAILABLE')),
    );
    this.#opening.set(key, opening);
    // This is the promise's first reaction, so the operations that wait find the choice.
    opening.then(
      (store) => {
        this.#opening.delete(key);
        if (isFinal || (store !== undefined && !this.#opening.has(name))) this.#chosen.set(name, store);
      },
      () => this.#opening.delete(key),
    );
    return opening;
  }

  #serverStore(name: string, stored: EngineQueue): JobStoreBackend {
    const store = this.deps.serverStore(name, stored);
    stored.onDisowned?.(() => this.forget(name, store));
    return store;
  }

  async #exists(channel: string): Promise<boolean> {
    return (await this.deps.engine.capabilities.hasChannel?.(channel)) ?? true;
  }
}
