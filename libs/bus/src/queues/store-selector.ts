import { channelFor, sleep } from '@trunkline/kernel';
import { type Channels, channelsOf } from '../core/channels.js';
import type { BusContext } from '../core/context.js';
import { isTracked } from '../core/contracts/contract.js';
import { migrateCommand } from '../core/contracts/job-kinds.js';
import type { ChannelSpec } from '../core/engine.js';
import { TrunklineError, USE_COMBINED } from '../core/errors/error.js';
import type { JobStore, EngineQueue } from '../core/port/job-store.js';
import type { QueueMoves } from '../core/port/queue-moves.js';
import { IDLE_POLL_MS, StageGate, hasMoved } from './stage-gate.js';
import { findTaken, takeIfUnread } from './take-queue.js';
import type { AnyQueue, QueueBackend, JobStoreBackend, ScheduleStore } from './queue-backend.js';
import type { AnyTrackedQueue } from './tracked/job-types.js';
import type { PendingOperations } from '../core/lifetime/pending-operations.js';
import type { SendQueues, Waiting } from '../core/lifetime/send-queues.js';
import { type Lookup, ON_LOG, QueueState, UNDECIDED } from './queue-state.js';

export interface SelectorDependencies extends Pick<
  BusContext,
  'engine' | 'groupService' | 'clock' | 'logger' | 'uniqueId'
> {
  readonly channels: Channels;
  readonly sendQueues: SendQueues;
  readonly sendSteps: PendingOperations;
  readonly logStore: QueueBackend & { leave(queue: AnyQueue): Promise<void> };
  /** Resolves when a queue whose move is unfinished has all its jobs in `store`. */
  readonly awaitImport: (moves: QueueMoves, queue: AnyTrackedQueue, store: JobStoreBackend) => Promise<void>;
  /** Continues a schedule in `store` after the latest tick in its own channel. */
  readonly afterMigration: (store: JobStoreBackend, ticks: string) => Promise<ScheduleStore>;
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
 * that store owns the queue's channel. Only a command, or the first worker of an unread topic, changes that later.
 */
export class StoreSelector {
  readonly #queues = new Map<string, QueueState>();

  constructor(private readonly deps: SelectorDependencies) {}

  /** Whether this queue, or the schedule with these ticks, is known to be on the server-side store. */
  isStored(name: string): boolean {
    const state = this.#queues.get(name);
    return state !== undefined && (state.chosenBackend !== undefined || state.isStoredSchedule);
  }

  /** Whether the queue is known to be log-based, although this process would use the job store for a new one. */
  canMigrate(name: string): boolean {
    const state = this.#queues.get(name);
    return state?.choice.store === 'log' && state.loggedQueue !== undefined && this.#jobs?.moves.takesQueues === true;
  }

  /** Says how a log-based queue gets the job store, or why it cannot. */
  remedy(name: string): string {
    if (this.canMigrate(name))
      return `let its waiting jobs finish, stop its workers and senders, and run: ${migrateCommand(name)}`;
    if (this.#jobs === undefined) return `its server has no job store, so ${USE_COMBINED}`;
    return this.#jobs.moves.takesQueues ? 'its workers own partitions' : 'the engine has jobStore: false';
  }

  /**
   * Calls `operation` with the queue's store, synchronously if that is known. Operations that wait for the choice start
   * in call order, and before any later one.
   */
  use<T>(queue: AnyQueue, operation: (store: QueueBackend) => Promise<T>, waiting?: Waiting): Promise<T> {
    const state = this.#stateOf(queue.name);
    if (!state.isDecided) state.isAwaited = true;
    const run = (store: QueueBackend): Promise<T> =>
      store === this.deps.logStore && state.loggedQueue !== undefined
        ? this.#onLog(queue, operation)
        : operation(store);
    return this.#use(queue, run, 0, waiting);
  }

  /** Like `use`, but also waits for the channels, and in an outage as long as any send. A shutdown can give it up. */
  send<T>(queue: AnyQueue, send: Waiting, operation: (store: QueueBackend) => Promise<T>): Promise<T> {
    return this.deps.sendSteps.track(queue.name, this.#use(queue, operation, undefined, send));
  }

  #use<T>(
    queue: AnyQueue,
    operation: (store: QueueBackend) => Promise<T>,
    timeoutMs?: number,
    waiting?: Waiting,
  ): Promise<T> {
    const { name } = queue;
    const state = this.#stateOf(name);
    this.#recheck(name, state);
    const run = (): Promise<T> => operation(state.chosenBackend ?? this.deps.logStore);
    const setUp = (): Promise<unknown> | undefined => {
      const choosing = this.#choose(queue, state);
      if (timeoutMs !== undefined) return choosing;
      return choosing?.then(() => this.#readyToSend(queue, state)) ?? this.#readyToSend(queue, state);
    };
    return this.deps.sendQueues.wait(name, setUp, timeoutMs, waiting)?.then(run) ?? run();
  }

  #readyToSend(queue: AnyQueue, state: QueueState): Promise<void> | undefined {
    return state.chosenBackend === undefined ? this.deps.channels.ready(queue) : undefined;
  }

  /** Returns undefined if the queue's store is known. */
  #choose(queue: AnyQueue, state: QueueState): Promise<unknown> | undefined {
    if (state.isDecided) {
      const isCurrent = state.choice.store !== 'log' || state.loggedQueue === undefined || state.gate!.isOpen;
      return isCurrent ? undefined : this.#chooseAgainIfMoved(queue, state);
    }
    const { name } = queue;
    const jobs = this.#jobs;
    if (jobs === undefined) return undefined;
    const needsLog = queue.sharing === 'partitions' || state.needsLog;
    return this.#lookUp(name, 'choose', () => (needsLog ? jobs.find(name) : this.#openWhole(jobs, queue, state)));
  }

  storeOf(queue: AnyQueue): Promise<QueueBackend> {
    return this.#use(queue, (store) => Promise.resolve(store), 0);
  }

  /** The server-side store of a channel, if it has one. Without the queue's contract, nothing is created. */
  async find(channel: string, queue?: AnyQueue): Promise<JobStoreBackend | undefined> {
    const jobs = this.#jobs;
    if (jobs === undefined) return undefined;
    const contract = queue ?? this.loggedQueueOf(channel);
    if (contract !== undefined) await this.storeOf(contract);
    else if (!this.#isDecided(channel)) return await this.#lookUp(channel, 'find', () => jobs.find(channel));
    return this.#stateOf(channel).chosenBackend;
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

  /** See {@link QueueState.loggedQueue}. */
  loggedQueueOf(name: string): AnyQueue | undefined {
    return this.#queues.get(name)?.loggedQueue;
  }

  /** Whether a plain channel has become a queue of the server-side store. It waits for a move that is in progress. */
  async hasMoved(channel: string): Promise<boolean> {
    const jobs = this.#jobs;
    const gate = jobs && this.#gateOf(jobs, channel);
    return gate !== undefined && !gate.isOpen && hasMoved(await gate.afterHold());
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
    if (store === this.deps.logStore) return false;
    if (state?.chosenBackend === store) state.choice = UNDECIDED;
    return true;
  }

  /** A worker of this process will call {@link moveToLog}. */
  expectLog(name: string): void {
    const state = this.#stateOf(name);
    state.needsLog = true;
    state.loggedQueue = undefined;
  }

  /** The store for a worker that starts. If `adopts`, a topic that no worker has read goes to the job store first. */
  async storeOfWorker(queue: AnyQueue, { adopts }: { readonly adopts: boolean }): Promise<QueueBackend> {
    const state = this.#stateOf(queue.name);
    await this.storeOf(queue);
    if (adopts && this.canMigrate(queue.name)) {
      await takeIfUnread(this.deps, this.#jobs!.moves, queue);
      await state.gate!.ask(); // Another worker may be taking the topic.
    }
    const store = await this.storeOf(queue);
    if (state.isImporting) await this.#jobs!.moves.finish(queue.name);
    state.isImporting = false;
    return store;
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

  /** A schedule that already has a channel of its own is on the log-based store until that channel is migrated. */
  async storeOfSchedule(name: string, ticks: AnyQueue): Promise<ScheduleStore> {
    const { logStore, groupService } = this.deps;
    if (this.#jobs === undefined) return logStore;
    const channel = channelFor(groupService, 'schedules');
    let store = await this.find(channel).catch(async (reason: unknown) => {
      // Rights that were granted for the log-based store do not cover the service's queue.
      const isDenied = reason instanceof TrunklineError && reason.code === 'ENGINE_REFUSED';
      if (isDenied && (await this.deps.engine.capabilities.hasChannel(ticks.name))) return undefined;
      throw reason;
    });
    const hasOwnChannel =
      (await store?.hasKind(name)) !== true && (await this.deps.engine.capabilities.hasChannel(ticks.name));
    if (hasOwnChannel && !(await this.hasMoved(ticks.name))) return logStore;
    store ??= await this.open(channel);
    if (store === undefined) return logStore;
    this.#stateOf(ticks.name).isStoredSchedule = true;
    return hasOwnChannel ? await this.deps.afterMigration(store, ticks.name) : store;
  }

  /** Resolves when no send to the server-side store is pending. */
  async idle(): Promise<void> {
    const awaited = [...this.#queues.values()].filter(({ isAwaited }) => isAwaited);
    await Promise.allSettled(awaited.flatMap(({ lookups }) => lookups.get('choose') ?? []));
    for (const store of this.#backends()) await store.idle();
  }

  /** Yields each backend once, including those that a queue gets while the caller waits for another. */
  *#backends(): Generator<JobStoreBackend> {
    const seen = new Set<JobStoreBackend>();
    let countBefore: number;
    do {
      countBefore = seen.size;
      for (const { chosenBackend: backend } of this.#queues.values()) {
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
    const store = state.chosenBackend;
    if (store === undefined || this.#jobs?.disownDrained === undefined) return;
    if ((await this.#jobs.find(name)) !== undefined || !(await this.deps.engine.capabilities.hasChannel(name))) return;
    await store.idle(); // Later calls must not overtake its pending ones.
    if (state.chosenBackend === store) state.choice = UNDECIDED;
  }

  #gateOf(jobs: JobStore, name: string): StageGate {
    return (this.#stateOf(name).gate ??= new StageGate(this.deps.clock, jobs.moves, name));
  }

  /** Resolves with undefined for a log-based queue. If the queue's move is unfinished, it waits for the imported jobs. */
  async #openWhole(jobs: JobStore, queue: AnyQueue, state: QueueState): Promise<EngineQueue | undefined> {
    const { name } = queue;
    const gate = this.#gateOf(jobs, name);
    let stored = await jobs.open(channelsOf(queue)[0]!);
    const stage = await (stored === undefined ? gate.afterHold() : jobs.moves.stageOf(name));
    if (hasMoved(stage)) stored ??= await findTaken(this.deps.clock, jobs, name);
    if (stored === undefined) {
      if (!state.needsLog) state.loggedQueue = queue;
    } else if (stage === 'importing') {
      // A process with an untracked contract uses no ids. If the workers do, the import is theirs.
      if (isTracked(queue)) await this.deps.awaitImport(jobs.moves, queue, this.deps.serverStore(name, stored));
      else state.isImporting = true;
    }
    return stored;
  }

  async #chooseAgainIfMoved(queue: AnyQueue, state: QueueState): Promise<void> {
    if (!hasMoved(await state.gate!.afterHold())) return;
    if (state.choice.store === 'log') state.choice = UNDECIDED;
    await this.#choose(queue, state);
  }

  /** If the job store takes the queue while an operation waits, such as for a result, the operation is repeated there. */
  async #onLog<T>(queue: AnyQueue, operation: (store: QueueBackend) => Promise<T>): Promise<T> {
    const ended = new AbortController();
    const running = operation(this.deps.logStore).finally(() => ended.abort());
    running.catch(() => {}); // Its outcome no longer matters once the queue has moved.
    while (!ended.signal.aborted && !this.isStored(queue.name)) {
      await sleep(this.deps.clock, IDLE_POLL_MS, ended.signal);
      if (!ended.signal.aborted) this.storeOf(queue).catch(() => {}); // A wait for a result outlasts an outage.
    }
    if (!ended.signal.aborted) return await this.use(queue, operation);
    return await running.catch((reason: unknown) => {
      const hasLeft = reason instanceof TrunklineError && reason.code === 'CLOSED' && this.isStored(queue.name);
      return hasLeft ? this.use(queue, operation) : Promise.reject(reason);
    });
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
      if (decides && backend !== undefined && state.loggedQueue !== undefined)
        this.deps.logStore.leave(state.loggedQueue).catch(() => {});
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
