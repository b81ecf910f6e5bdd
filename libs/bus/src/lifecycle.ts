import { BackgroundStart } from './background-start.js';
import { channelsOf } from './channels.js';
import { type Open, closeAll } from './closing.js';
import { type Contract, isCall } from './contract.js';
import type { Control } from './control.js';
import { engineLogger } from './engine-logger.js';
import { TrunklineError } from './error.js';
import type { Inbox } from './inbox.js';
import type { Lane } from './lane.js';
import type { BusHealth, RequestOptions } from './options.js';
import type { BusParts } from './parts.js';
import type { Pauses } from './pauses.js';

/** The components that start and close with a bus. The bus keeps adding to `lanes` and `declared`. */
export interface BusComponents {
  readonly lanes: ReadonlyMap<string, Lane>;
  readonly declared: readonly Contract[];
  readonly control: Control;
  readonly pauses: Pauses;
  readonly inbox: Inbox;
  /** The caller's side of requests and streams. */
  readonly callers: Open['asking'];
}

/** Lets a framework run handlers for a shorter time than the bus is connected. */
export interface HandlerControl {
  /**
   * Keeps handlers from consuming until `release`, including those registered later; `start` does not wait for them. A
   * handler that the application waits for, through `ready()` or a request from this bus, is released early.
   */
  hold(): void;
  /** Resolves when every handler is consuming, and rejects as `start` does. Does not wait with `connectInBackground`. */
  release(): Promise<void>;
  /** Closes every handler, waiting at most `deadlineMs` for running ones. Sending and tables keep working. */
  stop(deadlineMs: number): Promise<void>;
}

/** The state of a bus. Connects its engine, starts its handlers, and closes them again. */
export class Lifecycle implements HandlerControl {
  readonly #parts: BusParts;
  readonly #components: BusComponents;
  readonly #background: BackgroundStart | undefined;
  #state: BusHealth['state'] = 'new';
  #connected: Promise<void> | undefined;
  #started: Promise<void> | undefined;
  #closed: Promise<void> | undefined;
  /** Set while handlers are held. */
  #held: { readonly released: Promise<void>; readonly release: () => void } | undefined;

  constructor(parts: BusParts, components: BusComponents, connectInBackground: boolean) {
    this.#parts = parts;
    this.#components = components;
    if (connectInBackground && parts.engine.canRetryStart === true) this.#background = new BackgroundStart(parts);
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
    let release = (): void => {};
    const released = new Promise<void>((resolve) => (release = resolve));
    this.#held ??= { released, release };
    for (const lane of this.#components.lanes.values()) lane.hold();
  }

  async release(): Promise<void> {
    const held = this.#held;
    if (held === undefined) return;
    if (this.#parts.engine.negotiatesTransactions !== true) this.#checkTransactions();
    this.#held = undefined;
    held.release();
    const consuming = this.#allReady();
    if (this.#background === undefined) await consuming;
    else consuming.catch(() => {}); // The background start reports it.
  }

  async stop(deadlineMs: number): Promise<void> {
    const handlers = [...this.#components.lanes.values()].filter(({ spec }) => spec.isTable !== true);
    await Promise.allSettled(handlers.map((lane) => lane.close(deadlineMs)));
  }

  /** Takes on a new handler, and starts it if `start` has already begun. */
  add(lane: Lane): void {
    if (this.#held !== undefined) lane.hold();
    if (this.#state === 'new') return;
    this.#startLanes([lane], []).catch((reason: unknown) => {
      lane.failed(TrunklineError.from(reason, 'ENGINE_UNAVAILABLE'));
      if (this.#closed !== undefined) return;
      this.#parts.logger.error(`${lane.name}: does not read`, { error: String(reason) });
    });
  }

  close(deadlineMs: number): Promise<void> {
    this.#closed ??= this.#close(deadlineMs);
    return this.#closed;
  }

  /** The promise that a send must wait for, or undefined if it can proceed. Throws `CLOSED` if the bus is not running. */
  beforeSend(contract: Contract, options: RequestOptions | undefined): Promise<void> | undefined {
    if (this.#held !== undefined && isCall(contract)) {
      // Otherwise a start-up hook would wait for a response that can only come after the hook.
      const responding = this.#components.lanes.get(`respond ${contract.name}`)?.ready();
      if (responding !== undefined && this.#state === 'running') return responding;
      responding?.catch(() => {}); // The start reports it.
    }
    if (this.#state === 'running' || this.#state === 'draining') return undefined;
    if (this.#state !== 'starting') throw this.notRunning(contract.name);
    if (this.#background === undefined) return this.#connected;
    const timeoutMs = options?.timeoutMs ?? (isCall(contract) ? contract.timeoutMs : Infinity);
    return this.#background.sends.wait(contract.name, timeoutMs, options?.signal);
  }

  notRunning(what: string): TrunklineError {
    const said = this.#state === 'new' ? 'has not started; await bus.start() first' : `is ${this.#state}`;
    return new TrunklineError('CLOSED', `${what}: the bus of ${this.#parts.service} ${said}`);
  }

  async #start(): Promise<void> {
    if (this.#state !== 'new')
      throw new TrunklineError('CLOSED', `the bus of ${this.#parts.service} is ${this.#state}`);
    this.#state = 'starting';
    if (this.#background === undefined) return await this.#connectAndBind();
    try {
      if (this.#parts.engine.negotiatesTransactions !== true) this.#checkTransactions();
    } catch (reason) {
      this.#state = 'failed';
      this.#background.watch(Promise.reject(reason));
      throw reason;
    }
    this.#background.watch(this.#connectAndBind());
  }

  async #connectAndBind(): Promise<void> {
    const { engine, logger } = this.#parts;
    const options = { logger: engineLogger(logger), willRetry: this.#background !== undefined };
    const wasHeld = this.#held !== undefined;
    try {
      this.#connected = this.#step(() => engine.start(options));
      await this.#connected;
      if (this.#background !== undefined) this.#checkTransactions();
      this.#background?.sends.open();
      await this.#startLanes([...this.#components.lanes.values()], this.#components.declared);
      if (this.#background !== undefined && wasHeld) {
        // No caller waits for the held handlers of a background start, so their errors are reported here.
        await this.#step(async () => await this.#held?.released);
        await this.#allReady();
      }
      if (this.#state === 'starting') this.#state = 'running';
    } catch (reason) {
      const error = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE');
      if (this.#state === 'starting') this.#state = 'failed';
      if (this.#background !== undefined) this.#abandonHandlers(error);
      throw error;
    }
  }

  /**
   * The process outlives a background start that ended early. `ready()` of the handlers reports the error. After a failure
   * the bus cannot send, so the handlers that did start leave their messages to other processes.
   */
  #abandonHandlers(error: TrunklineError): void {
    for (const lane of this.#components.lanes.values()) {
      if (lane.health().state === 'waiting') lane.failed(error);
      if (this.#state === 'failed') lane.close(0).catch(() => {});
    }
  }

  async #allReady(): Promise<void> {
    await Promise.all([...this.#components.lanes.values()].map((lane) => lane.ready()));
  }

  #checkTransactions(): void {
    for (const lane of this.#components.lanes.values()) lane.checkTransactions();
  }

  /** Runs a step of start-up: once, or in the background until it succeeds. */
  #step(step: () => Promise<void>): Promise<void> {
    return this.#background === undefined ? step() : this.#background.retrier.run(step);
  }

  async #startLanes(lanes: readonly Lane[], declared: readonly Contract[]): Promise<void> {
    await this.#connected;
    const { control, pauses } = this.#components;
    const own = pauses.channelsFor(lanes);
    const channels = [...declared.flatMap(channelsOf), ...lanes.flatMap(({ spec }) => spec.channels), ...own];
    await this.#step(() => this.#parts.channels.make(channels));
    const controlled = lanes.flatMap(({ spec }) => spec.control ?? []);
    await Promise.all([this.#step(() => control.listen(controlled)), this.#step(() => pauses.hear(lanes))]);
    await Promise.all(lanes.map((lane) => lane.start(this.#background?.retrier)));
  }

  async #close(deadlineMs: number): Promise<void> {
    if (this.#started === undefined) {
      this.#state = 'closed';
      return;
    }
    if (this.#state !== 'failed') this.#state = 'draining';
    this.#background?.stop();
    await this.#started.catch(() => {});
    await this.#background?.settled;
    const lanes = [...this.#components.lanes.values()];
    const { control, pauses, inbox, callers } = this.#components;
    await closeAll(this.#parts, { lanes, asking: callers, own: [control, pauses, inbox] }, deadlineMs);
    this.#state = 'closed';
  }
}
