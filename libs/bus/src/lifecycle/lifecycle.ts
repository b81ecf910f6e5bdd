import type { Announcer } from '../announcements/announcer.js';
import type { CallDeadline } from '../calls/call-deadline.js';
import type { CancellationListener } from '../calls/cancellation-listener.js';
import type { GroupPauses } from '../consume/group-pauses.js';
import type { HandlerConsumer } from '../consume/handler-consumer.js';
import type { Channels } from '../core/channels.js';
import type { BusContext } from '../core/context.js';
import { type Contract, isCall } from '../core/contracts/contract.js';
import type { ChannelSpec } from '../core/engine.js';
import { TrunklineError } from '../core/errors/error.js';
import type { BusHealth } from '../core/monitoring/health.js';
import type { RetrierDependencies } from '../core/start-retrier.js';
import { engineLogger } from '../engine-kit/engine-logger.js';
import type { AnyQueue } from '../queues/queue-backend.js';
import type { StoreSelector } from '../queues/store-selector.js';
import type { CodecPreparer } from '../send/codec-preparer.js';
import type { Journal } from '../telemetry/journal.js';
import type { TopicDiscovery } from '../topics/topic-discovery.js';
import { BackgroundStart } from './background-start.js';
import type { Shutdown } from './shutdown.js';
import { ENGINE_ROLES, roleOfContract } from '../core/engine-roles.js';

const RESPONDER_STARTING = 'its responder in this process is still starting; use a longer timeoutMs during start-up';

interface LifecycleDependencies extends RetrierDependencies, Pick<BusContext, 'service' | 'limits'> {
  readonly channels: Channels;
  readonly codecs: CodecPreparer;
  readonly stores: StoreSelector;
  readonly journal: Journal | undefined;
}

/** The components that start and close with a bus. The bus keeps adding to `consumers` and `declared`. */
export interface ManagedComponents {
  readonly consumers: ReadonlyMap<string, HandlerConsumer>;
  readonly declared: readonly Contract[];
  /** The queues to open at start, besides those of `consumers`. Their stores decide which channels they need. */
  readonly queuesAtStart: () => readonly AnyQueue[];
  /** The channels to ensure at start, besides those of `consumers`. */
  readonly channelsAtStart: (unopened?: readonly string[]) => readonly ChannelSpec[];
  readonly cancellations: CancellationListener;
  readonly pauses: GroupPauses;
  /** The sources of the notices in health. */
  readonly checks: readonly { start(): void }[];
  readonly discovery: TopicDiscovery;
  readonly announcer: Announcer;
  readonly shutdown: Shutdown;
}

type FurtherUses = Pick<ManagedComponents, 'declared' | 'queuesAtStart' | 'channelsAtStart'>;

const NOTHING_FURTHER: FurtherUses = { declared: [], queuesAtStart: () => [], channelsAtStart: () => [] };

/** Lets a framework run handlers for a shorter time than the bus is connected. */
export interface HandlerControl {
  /** @internal What an error advises if the bus is used before it has started. */
  startAdvice?: string;
  /**
   * Keeps handlers from consuming until `activate`, including those registered later; `start` does not wait for them. A
   * handler that the application waits for, through `ready()` or a request from this bus, starts early.
   */
  hold(): void;
  /** Resolves when every handler is consuming, and rejects as `start` does. Does not wait with `connectInBackground`. */
  activate(): Promise<void>;
  /** @deprecated Use {@link activate}. */
  release(): Promise<void>;
  /**
   * Stops every handler, and ends the watches. It waits for each run for its own `drainMs`, or else for this one, and then
   * aborts its signal. Without either, it waits 25,000 ms, and aborts the signals of jobs and events after 10,000. A run
   * that outlasts the wait keeps its message. Sending and tables keep working.
   */
  stop(drainMs?: number): Promise<void>;
  /** @internal Logs the handlers that are still running after `stop`. Call it before the shutdown hooks. */
  warnOfRunningHandlers?(): void;
  /** Closes the bus like `drain`, but does not wait again for the runs that `stop` has waited for. */
  finishShutdown(drainMs?: number): Promise<void>;
}

/** The state of a bus. It connects the engine, starts the handlers, and closes both. */
export class Lifecycle implements HandlerControl {
  startAdvice = 'await bus.start() first';
  readonly #deps: LifecycleDependencies;
  readonly #components: ManagedComponents;
  readonly #background: BackgroundStart | undefined;
  #state: BusHealth['state'] = 'new';
  #connected: Promise<void> | undefined;
  #started: Promise<void> | undefined;
  #closed: Promise<void> | undefined;
  /** Set while handlers are held. */
  #held: { readonly activated: Promise<void>; readonly activate: () => void } | undefined;

  constructor(deps: LifecycleDependencies, components: ManagedComponents, connectInBackground: boolean) {
    this.#deps = deps;
    this.#components = components;
    if (connectInBackground && deps.engine.capabilities.retriableStart) this.#background = new BackgroundStart(deps);
  }

  get state(): BusHealth['state'] {
    return this.#state;
  }

  /** Why a background start has not finished. */
  get reason(): string | undefined {
    return this.#state === 'starting' || this.#state === 'failed' ? this.#background?.reason : undefined;
  }

  start(): Promise<void> {
    this.#started ??= this.#start();
    return this.#started;
  }

  hold(): void {
    let activate = (): void => {};
    const activated = new Promise<void>((resolve) => (activate = resolve));
    this.#held ??= { activated, activate };
    for (const consumer of this.#components.consumers.values()) consumer.hold();
  }

  release(): Promise<void> {
    return this.activate();
  }

  async activate(): Promise<void> {
    const held = this.#held;
    if (held === undefined) return;
    if (this.#deps.engine.capabilities.negotiates !== true) this.#checkTransactions();
    this.#held = undefined;
    held.activate();
    const consuming = this.#allReady();
    if (this.#background === undefined) await consuming;
    else consuming.catch(() => {}); // The background start reports it.
  }

  stop(drainMs?: number): Promise<void> {
    return this.#components.shutdown.stopHandlers(drainMs);
  }

  warnOfRunningHandlers(): void {
    this.#components.shutdown.warnOfRunningHandlers();
  }

  /** Adds a handler, and starts it if `start` has already been called. */
  add(consumer: HandlerConsumer): void {
    if (this.#held !== undefined) consumer.hold();
    if (this.#state === 'new') return;
    this.#startEarly([consumer]);
    this.#startConsumers([consumer], NOTHING_FURTHER).catch((reason: unknown) => {
      consumer.fail(TrunklineError.from(reason, 'ENGINE_UNAVAILABLE'));
      if (this.#closed !== undefined) return;
      this.#deps.logger.error(`${consumer.name}: failed to start consuming`, { error: String(reason) });
    });
  }

  finishShutdown(drainMs?: number): Promise<void> {
    if (this.#state === 'running') void this.stop(drainMs); // Now, so that a `close` in this tick finds the handlers.
    this.#closed ??= this.#close((startEnded) => this.#components.shutdown.runGracefully(startEnded, drainMs));
    return this.#closed;
  }

  /** The deadline also applies to a shutdown in progress. */
  close(deadlineMs: number): Promise<void> {
    void this.#components.shutdown.closeStopped(deadlineMs);
    this.#closed ??= this.#close((startEnded) => this.#components.shutdown.run(startEnded, deadlineMs));
    return this.#closed;
  }

  /**
   * Claims the contract's name. Returns the promise that a send must wait for, or undefined if it can proceed. Throws
   * `CLOSED` if the bus is not running.
   */
  beforeSend(contract: Contract, deadline?: CallDeadline): Promise<void> | undefined {
    this.#deps.channels.claim(contract);
    if (this.#state === 'running' && this.#held === undefined) return undefined;
    if (this.#held !== undefined && isCall(contract)) {
      // Otherwise a start-up hook would wait for a response that can only come after the hook.
      const responding = this.#components.consumers.get(`respond ${contract.name}`)?.ready();
      if (responding !== undefined && this.#state === 'running')
        return deadline?.watch(responding, RESPONDER_STARTING) ?? responding;
      responding?.catch(() => {}); // The start reports it.
    }
    if (this.#state === 'running' || this.#state === 'draining') return undefined;
    if (this.#state !== 'starting') throw this.notRunning(contract.name);
    const timeoutMs = deadline?.timeoutMs ?? Infinity;
    if (this.#background !== undefined)
      return this.#background.sends[roleOfContract(contract)].wait(contract.name, timeoutMs, deadline?.signal);
    return deadline === undefined ? this.#connected : this.#connected && deadline.watch(this.#connected);
  }

  notRunning(what: string): TrunklineError {
    const state = this.#state === 'new' ? `has not started; ${this.startAdvice}` : `is ${this.#state}`;
    return new TrunklineError('CLOSED', `${what}: the bus of ${this.#deps.service} ${state}`);
  }

  async #start(): Promise<void> {
    if (this.#state !== 'new') throw new TrunklineError('CLOSED', `the bus of ${this.#deps.service} is ${this.#state}`);
    this.#state = 'starting';
    if (this.#background === undefined) return await this.#connectAndBind();
    try {
      if (this.#deps.engine.capabilities.negotiates !== true) this.#checkTransactions();
    } catch (reason) {
      this.#state = 'failed';
      this.#background.watch(Promise.reject(reason));
      throw reason;
    }
    this.#background.watch(this.#connectAndBind());
  }

  async #connectAndBind(): Promise<void> {
    const { engine, logger } = this.#deps;
    const options = { logger: engineLogger(logger), willRetry: this.#background !== undefined };
    const wasHeld = this.#held !== undefined;
    try {
      this.#connected = this.#step(() => engine.start(options));
      this.#startEachServer();
      await this.#connected;
      this.#components.announcer.connected();
      if (this.#background !== undefined) this.#checkTransactions();
      for (const role of ENGINE_ROLES) this.#background?.sends[role].open();
      await this.#startConsumers([...this.#components.consumers.values()], this.#components);
      await this.#startPatterns();
      if (this.#background !== undefined && wasHeld) {
        // No caller waits for the held handlers of a background start, so their errors are reported here.
        await this.#step(async () => await this.#held?.activated);
        await this.#allReady();
      }
      if (this.#state !== 'starting') return;
      this.#state = 'running';
      this.#components.announcer.started();
      for (const check of this.#components.checks) check.start();
      this.#deps.journal?.start();
    } catch (reason) {
      const error = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE');
      if (this.#state === 'starting') this.#state = 'failed';
      this.#components.discovery.stop(error);
      if (this.#background !== undefined) this.#abandonHandlers(error);
      throw error;
    }
  }

  /**
   * A background start uses each server of a combined engine as soon as it has connected. Workers and responders wait for
   * both, because their groups may be paused. The rest of the start reports any error.
   */
  #startEachServer(): void {
    const [background, { combination }] = [this.#background, this.#deps.engine.capabilities];
    if (background === undefined || combination === undefined) return;
    for (const role of ENGINE_ROLES) void combination.connected(role).then(() => background.sends[role].open());
    this.#startEarly([...this.#components.consumers.values()]);
  }

  #startEarly(consumers: readonly HandlerConsumer[]): void {
    const { combination } = this.#deps.engine.capabilities;
    if (this.#background === undefined || this.#state !== 'starting' || combination === undefined) return;
    // Until such an engine has connected, it is unknown whether it can apply a subscriber's global limits.
    if (combination.engines.rest.capabilities.negotiates) return;
    const subscribers = consumers.filter(
      ({ spec }) => spec.control === undefined && combination.roleOf(spec.channel) === 'topics',
    );
    this.#startConsumers(subscribers, NOTHING_FURTHER, combination.connected('topics')).catch(() => {});
  }

  /**
   * The process outlives a background start that ended early. `ready()` of the handlers reports the error. After a failure
   * the bus cannot send, so the handlers that did start leave their messages to other processes.
   */
  #abandonHandlers(error: TrunklineError): void {
    for (const consumer of this.#components.consumers.values()) {
      if (consumer.health().state === 'waiting') consumer.fail(error);
      if (this.#state === 'failed') consumer.close(0).catch(() => {});
    }
  }

  async #allReady(): Promise<void> {
    const consumers = [...this.#components.consumers.values()];
    await Promise.all([...consumers.map((consumer) => consumer.ready()), this.#patternsReady()]);
  }

  /** Subscribes to the topics that match a pattern now. Unless handlers are held, it waits until they are consuming. */
  async #startPatterns(): Promise<void> {
    const { discovery } = this.#components;
    await this.#step(() => discovery.start());
    if (this.#held === undefined) await Promise.all(discovery.subscribers.map((each) => each.ready()));
  }

  async #patternsReady(): Promise<void> {
    const { discovery } = this.#components;
    // A pattern that was added after the start would otherwise wait silently while the topics cannot be listed.
    if (this.#state === 'running' && discovery.subscribers.some(({ hasListing }) => !hasListing))
      await this.#step(() => discovery.start());
    await Promise.all(discovery.subscribers.map((each) => each.ready()));
  }

  #checkTransactions(): void {
    for (const consumer of this.#components.consumers.values()) consumer.checkTransactions();
  }

  /** Runs a step of start-up: once, or in the background until it succeeds. */
  #step(step: () => Promise<void>): Promise<void> {
    return this.#background === undefined ? step() : this.#background.retrier.run(step);
  }

  async #startConsumers(
    consumers: readonly HandlerConsumer[],
    further: FurtherUses,
    connected = this.#connected,
  ): Promise<void> {
    await connected;
    const { cancellations, pauses } = this.#components;
    const { declared, channelsAtStart } = further;
    // Before any channel is ensured, because the engine's job store owns only the channels that it has created.
    await this.#step(() => this.#openQueues(consumers, further));
    const internal = pauses.channelsFor(consumers);
    const channels = [...channelsAtStart(), ...consumers.flatMap(({ spec }) => spec.channels), ...internal];
    await this.#step(() => this.#deps.channels.create(channels));
    await this.#step(() => this.#deps.codecs.start(consumers, declared));
    const controlled = consumers.flatMap(({ spec }) => spec.control ?? []);
    await Promise.all([this.#step(() => cancellations.listen(controlled)), this.#step(() => pauses.apply(consumers))]);
    await Promise.all(consumers.map((consumer) => consumer.start(this.#background?.retrier)));
  }

  async #openQueues(consumers: readonly HandlerConsumer[], further: FurtherUses): Promise<void> {
    const { engine, stores, channels } = this.#deps;
    const opening = [
      ...further.queuesAtStart().map((queue) => [queue.name, stores.storeOf(queue)] as const),
      ...consumers.flatMap(({ spec }) => (spec.source ? [[spec.channel, spec.source.choose()] as const] : [])),
    ];
    if (!engine.capabilities.createsChannels) {
      const outcomes = await Promise.allSettled(opening.map(([, opened]) => opened));
      const unopened = opening.filter((_, at) => outcomes[at]!.status === 'rejected').map(([name]) => name);
      // This error names every missing channel, not only the first queue.
      if (unopened.length > 0) await channels.create(further.channelsAtStart(unopened));
    }
    await Promise.all(opening.map(([, opened]) => opened));
  }

  async #close(shutDown: (startEnded: Promise<unknown>) => Promise<void>): Promise<void> {
    this.#components.discovery.stop(new TrunklineError('CLOSED', `the bus of ${this.#deps.service} is closed`));
    if (this.#started === undefined) {
      this.#state = 'closed';
      for (const consumer of this.#components.consumers.values()) consumer.fail(this.notRunning(consumer.name));
      return;
    }
    if (this.#state !== 'failed') this.#state = 'draining';
    this.#background?.stop();
    await shutDown(Promise.allSettled([this.#started, this.#background?.settled]));
    this.#state = 'closed';
  }
}
