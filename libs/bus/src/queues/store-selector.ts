import { channelFor } from '@trunkline/kernel';
import { channelsOf } from '../core/channels.js';
import type { BusContext } from '../core/context.js';
import type { ChannelSpec } from '../core/engine.js';
import { TrunklineError } from '../core/errors/error.js';
import type { JobStore, EngineQueue } from '../core/port/job-store.js';
import type { AnyQueue, MovingBackend, MovingStores, QueueBackend, JobStoreBackend } from './queue-backend.js';
import type { PendingOperations } from '../core/lifetime/pending-operations.js';
import type { SetUpWaits } from '../core/lifetime/set-up-waits.js';
import { type Lookup, ON_LOG, QueueState, UNDECIDED } from './queue-state.js';

export interface SelectorDependencies extends Pick<BusContext, 'engine' | 'groupService' | 'clock' | 'logger'> {
  readonly setUps: SetUpWaits;
  readonly sendSteps: PendingOperations;
  readonly logStore: QueueBackend;
  readonly movingStores: MovingStores;
  readonly serverStore: (channel: string, stored: EngineQueue) => JobStoreBackend;
}

/** How often a process that uses a queue of the job store checks that it has not been migrated to partitions. */
const RECHECK_MS = 5_000;

export interface FoundSchedule {
  readonly name: string;
  /** The queue of its service's schedules. */
  readonly channel: string;
  readonly store: JobStoreBackend;
}

/**
 * Chooses the store of each queue when it is first used. A queue is on the server-side store if the engine has one and
 * that store owns the queue's channel. Any other queue may move there later, unless its workers own partitions.
 */
export class StoreSelector {
  readonly #queues = new Map<string, QueueState>();

  constructor(private readonly deps: SelectorDependencies) {}

  /** Whether this queue, or the schedule with these ticks, is known to be on the server-side store. */
  isStored(name: string): boolean {
    const state = this.#queues.get(name);
    return state !== undefined && (state.currentBackend !== undefined || state.isStoredSchedule);
  }

  /**
   * Calls `operation` with the queue's store, synchronously if that is known. Operations that wait for the choice start
   * in call order, and before any later one.
   */
  use<T>(queue: AnyQueue, operation: (store: QueueBackend) => Promise<T>): Promise<T> {
    const state = this.#stateOf(queue.name);
    if (!state.isDecided) state.isAwaited = true;
    return this.#use(queue, operation, 0);
  }

  /** Like `use`, but waits out an outage for as long as any send does. A shutdown can give up the store's waits. */
  send<T>(queue: AnyQueue, operation: (store: QueueBackend) => Promise<T>): Promise<T> {
    return this.deps.sendSteps.track(queue.name, this.#use(queue, operation, undefined));
  }

  #use<T>(queue: AnyQueue, operation: (store: QueueBackend) => Promise<T>, timeoutMs: number | undefined): Promise<T> {
    const { name } = queue;
    const state = this.#stateOf(name);
    this.#recheck(name, state);
    const run = (): Promise<T> => operation(state.chosenBackend ?? this.#onLog(queue, state));
    return this.deps.setUps.wait(`queue ${name}`, () => this.#choose(queue, state), timeoutMs)?.then(run) ?? run();
  }

  /** Returns undefined if the queue's store is known. */
  #choose(queue: AnyQueue, state: QueueState): Promise<unknown> | undefined {
    const { name } = queue;
    const jobs = state.isDecided ? undefined : this.#jobs; // Reading the engine's capabilities is not free.
    if (jobs === undefined) return undefined;
    const needsLog = queue.sharing === 'partitions' || state.needsLog;
    return this.#lookUp(name, 'choose', () => (needsLog ? jobs.find(name) : this.#openWhole(jobs, queue)));
  }

  storeOf(queue: AnyQueue): Promise<QueueBackend> {
    return this.#use(queue, (store) => Promise.resolve(store), 0);
  }

  /** The server-side store of a channel, if it has one. Without the queue's contract, nothing is created. */
  async find(channel: string, queue?: AnyQueue): Promise<JobStoreBackend | undefined> {
    const jobs = this.#jobs;
    if (jobs === undefined) return undefined;
    if (queue !== undefined) await this.storeOf(queue);
    else if (!this.#isDecided(channel)) return await this.#lookUp(channel, 'find', () => jobs.find(channel));
    const { chosenBackend, moving } = this.#stateOf(channel);
    return chosenBackend ?? (await moving?.settled());
  }

  /** The schedule whose ticks have the name `<service>.<name>.schedule`, if it is on the server-side store. */
  async findSchedule(ticks: string): Promise<FoundSchedule | undefined> {
    const parts = ticks.split('.');
    if (parts.pop() !== 'schedule') return undefined;
    // Both names may contain dots.
    for (let at = 1; at < parts.length; at++) {
      const [channel, name] = [channelFor(parts.slice(0, at).join('.'), 'schedules'), parts.slice(at).join('.')];
      if (!(await this.deps.engine.capabilities.hasChannel(channel))) continue;
      const store = await this.find(channel);
      if ((await store?.hasKind(name)) === true) return { name, channel, store: store! };
    }
    return undefined;
  }

  /** Undefined unless this process has used the queue on the log-based store. A schedule's ticks are not a queue. */
  movingStoreOf(name: string): MovingBackend | undefined {
    return this.#isDecided(name) ? this.#stateOf(name).moving : undefined;
  }

  /** Whether a plain channel without a known contract has become a queue of the server-side store. */
  async hasMoved(channel: string): Promise<boolean> {
    const moves = this.#jobs?.moves;
    return moves !== undefined && (await this.deps.movingStores.hasMoved(moves, channel));
  }

  /** Like `find`, but creates a queue without a contract if it does not exist. */
  async open(channel: string, spec: Omit<ChannelSpec, 'channel'> = {}): Promise<JobStoreBackend | undefined> {
    const jobs = this.#jobs;
    if (jobs === undefined || this.#isDecided(channel)) return await this.find(channel);
    return await this.#lookUp(channel, 'open', () => jobs.open({ ...spec, channel, isWork: true }));
  }

  /** Makes the next use open the queue again. Returns false if it was not opened on the server-side store. */
  forget(name: string, store: QueueBackend): boolean {
    const state = this.#queues.get(name);
    if (store === this.deps.logStore || store === state?.moving) return false;
    if (state?.chosenBackend === store) state.choice = UNDECIDED;
    return true;
  }

  /** A worker of this process will call {@link moveToLog}. */
  expectLog(name: string): void {
    this.#stateOf(name).needsLog = true;
  }

  /** Takes the queue from the server-side store if a sender has created it there. Resolves with false if it is too late. */
  async moveToLog(queue: AnyQueue): Promise<boolean> {
    const { name } = queue;
    const jobs = this.#jobs;
    if (jobs === undefined) return true;
    await this.storeOf(queue);
    const isMoved = (await jobs.find(name)) === undefined || (await jobs.disown(name));
    const state = this.#stateOf(name);
    if (isMoved) state.choice = ON_LOG;
    else if (state.choice.store === 'log') state.choice = UNDECIDED;
    return isMoved;
  }

  /** Applies a worker's `from: 'latest'` to a queue of the server-side store. On a log, the subscription does that. */
  async skipBacklog(queue: AnyQueue): Promise<void> {
    const { name } = queue;
    const { logger } = this.deps;
    await this.storeOf(queue);
    if (this.#stateOf(name).choice.store !== 'job-store') return;
    const count = (await this.#jobs?.skipBacklog(name)) ?? 0;
    if (count > 0)
      logger.warn(`${name}: cancelled ${count} waiting job(s), because its first worker has from: 'latest'`);
  }

  /** A schedule that already has a channel of its own is on the log-based store until that channel has moved. */
  async storeOfSchedule(name: string, ticks: AnyQueue): Promise<QueueBackend> {
    const { logStore, groupService } = this.deps;
    if (this.#jobs === undefined) return logStore;
    const channel = channelFor(groupService, 'schedules');
    const onLog = (): QueueBackend => this.#movingStore(ticks, () => this.open(channel));
    let store = await this.find(channel).catch(async (reason: unknown) => {
      // Rights that were granted for the log-based store do not cover the service's queue.
      const isDenied = reason instanceof TrunklineError && reason.code === 'ENGINE_REFUSED';
      if (isDenied && (await this.deps.engine.capabilities.hasChannel(ticks.name))) return undefined;
      throw reason;
    });
    if ((await store?.hasKind(name)) !== true && (await this.deps.engine.capabilities.hasChannel(ticks.name)))
      return onLog();
    store ??= await this.open(channel);
    if (store !== undefined) this.#stateOf(ticks.name).isStoredSchedule = true;
    return store ?? onLog();
  }

  /** Resolves when no send to the server-side store is pending. */
  async idle(): Promise<void> {
    const awaited = [...this.#queues.values()].filter(({ isAwaited }) => isAwaited);
    await Promise.allSettled(awaited.flatMap(({ lookups }) => lookups.get('choose') ?? []));
    for (const store of this.#backends(({ moving }) => moving)) await store.idle().then(() => store.moved?.idle());
    for (const store of this.#backends(({ chosenBackend }) => chosenBackend)) await store.idle();
  }

  /** Yields each backend once, including those that a queue gets while the caller waits for another. */
  *#backends<Backend>(backendOf: (state: QueueState) => Backend | undefined): Generator<Backend> {
    const seen = new Set<Backend>();
    let countBefore: number;
    do {
      countBefore = seen.size;
      for (const state of this.#queues.values()) {
        const backend = backendOf(state);
        if (backend === undefined || seen.has(backend)) continue;
        seen.add(backend);
        yield backend;
      }
    } while (seen.size > countBefore);
  }

  #stateOf(name: string): QueueState {
    let state = this.#queues.get(name);
    if (state === undefined) {
      state = new QueueState();
      this.#queues.set(name, state);
    }
    return state;
  }

  #isDecided(name: string): boolean {
    return this.#queues.get(name)?.isDecided === true;
  }

  /** A send succeeds on either store, so nothing else shows a process that only sends that its queue has left. */
  #recheck(name: string, state: QueueState): void {
    const nowMs = this.deps.clock.monotonicMs();
    if (state.recheckAtMs === Infinity) state.recheckAtMs = nowMs + RECHECK_MS;
    if (nowMs < state.recheckAtMs) return;
    state.recheckAtMs = nowMs + RECHECK_MS;
    this.#forgetIfPlain(name, state).catch(() => {}); // A later use checks again.
  }

  async #forgetIfPlain(name: string, state: QueueState): Promise<void> {
    const store = state.currentBackend;
    if (store === undefined || this.#jobs?.disownDrained === undefined) return;
    if ((await this.#jobs.find(name)) !== undefined || !(await this.deps.engine.capabilities.hasChannel(name))) return;
    await store.idle(); // Later calls must not overtake its pending ones.
    if (state.currentBackend !== store) return;
    state.choice = UNDECIDED;
    state.moving = undefined;
  }

  /** A queue whose move is unfinished counts as moving, so that this process waits for its jobs or imports them. */
  async #openWhole(jobs: JobStore, queue: AnyQueue): Promise<EngineQueue | undefined> {
    const stored = await jobs.open(channelsOf(queue)[0]!);
    if (stored === undefined) return undefined;
    return (await jobs.moves.stageOf(queue.name)) === 'importing' ? undefined : stored;
  }

  #onLog(queue: AnyQueue, state: QueueState): QueueBackend {
    const { name } = queue;
    if (queue.sharing === 'partitions' || state.needsLog) return this.deps.logStore;
    return (
      state.moving ??
      this.#movingStore(queue, async () => {
        const stored = await this.#jobs?.find(name);
        return stored && this.deps.serverStore(name, stored);
      })
    );
  }

  #movingStore(queue: AnyQueue, open: () => Promise<JobStoreBackend | undefined>): QueueBackend {
    const moves = this.#jobs?.moves;
    if (moves === undefined) return this.deps.logStore;
    const store = this.deps.movingStores.create(moves, queue, open);
    this.#stateOf(queue.name).moving = store;
    return store;
  }

  get #jobs(): JobStore | undefined {
    return this.deps.engine.capabilities.jobs;
  }

  /** For `find` and `open`, the channel may not exist yet, so only a store that was found is remembered. */
  #lookUp(
    name: string,
    lookup: Lookup,
    request: () => Promise<EngineQueue | undefined>,
  ): Promise<JobStoreBackend | undefined> {
    const state = this.#stateOf(name);
    const inFlight = state.lookups.get(lookup);
    if (inFlight !== undefined) return inFlight;
    const result = request().then(
      (stored) => state.chosenBackend ?? (stored && this.#serverStore(name, stored)),
      (reason: unknown) => Promise.reject(TrunklineError.from(reason, 'ENGINE_UNAVAILABLE')),
    );
    state.lookups.set(lookup, result);
    const end = (): void => {
      state.lookups.delete(lookup);
      if (state.isEmpty) this.#queues.delete(name); // Messages can name any number of channels that are not queues.
    };
    // This is the promise's first reaction, so the operations that wait find the choice.
    result.then((backend) => {
      const decides = lookup === 'choose' || (backend !== undefined && !state.lookups.has('choose'));
      if (decides) state.choice = backend === undefined ? ON_LOG : { store: 'job-store', backend };
      end();
    }, end);
    return result;
  }

  #serverStore(name: string, stored: EngineQueue): JobStoreBackend {
    const store = this.deps.serverStore(name, stored);
    stored.onDisowned?.(() => this.forget(name, store));
    return store;
  }
}
