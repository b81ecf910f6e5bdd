import type { Bus, RegisteredHandler } from '@trunkline/bus';
import { busInternals } from '@trunkline/bus/internal';
import { type Timer, asError } from '@trunkline/kernel';
import { clearTimeout, setTimeout } from 'node:timers';

/** How long a listening server waits for `app.init()` to begin. Nest does not reveal whether it will ever be called. */
const INIT_GRACE_MS = 1_000;

/** The gates of this process that are holding handlers. */
const holding = new Set<StartupGate>();

/**
 * Holds the handlers of a `TrunklineServer` until the application's bootstrap hooks have finished. A hybrid application
 * usually calls `startAllMicroservices()` before `listen()`, so the server listens before any hook has run.
 *
 * The gate holds nothing unless `AppLifecycle` calls {@link expectInit}.
 */
export class StartupGate {
  readonly #bus: Bus;
  readonly #handlers = new Map<string | RegExp, readonly RegisteredHandler[]>();
  #phase: 'before-init' | 'initializing' | 'open' = 'open';
  #grace: Timer | undefined;
  #onListening: (() => void) | undefined;

  constructor(bus: Bus) {
    this.#bus = bus;
  }

  /**
   * Called before a client in this process sends to `topic`. A start-up hook that waits for a response would deadlock, so a
   * request starts its handler early. Before `init()`, any send does: the application may never call it.
   */
  static beforeSend(topic: string, isRequest: boolean): void {
    for (const gate of holding) {
      if (!isRequest && gate.#phase === 'initializing') continue;
      for (const handler of gate.#handlersOf(topic)) handler.ready().catch(() => {}); // `open` reports the error.
    }
  }

  /** The application has not been initialized yet. `onListening` is called if the server listens before that. */
  expectInit(onListening: () => void): void {
    this.#onListening = onListening;
    this.#phase = 'before-init';
  }

  /** The start-up hooks are about to run, so the gate waits for {@link open} without a time limit. */
  initStarted(): void {
    this.#grace?.cancel();
    if (this.#phase === 'before-init') this.#phase = 'initializing';
  }

  /** Starts the bus. Resolves when the handlers, given by topic or pattern, are consuming or held. */
  async start(handlers: ReadonlyMap<string | RegExp, readonly RegisteredHandler[]>): Promise<void> {
    if (this.#phase === 'open') return await this.#bus.start();
    for (const [topic, each] of handlers) this.#handlers.set(topic, each);
    busInternals(this.#bus).handlerControl.hold();
    await this.#bus.start();
    this.#waitForInit();
  }

  /** Resolves when the held handlers are consuming, and rejects if one cannot start. */
  async open(): Promise<void> {
    this.cancel();
    await busInternals(this.#bus).handlerControl.activate();
  }

  /** Stops waiting, without starting the handlers. */
  cancel(): void {
    this.#phase = 'open';
    this.#grace?.cancel();
    holding.delete(this);
  }

  #handlersOf(topic: string): readonly RegisteredHandler[] {
    const isMatch = (pattern: string | RegExp): boolean => typeof pattern !== 'string' && topic.search(pattern) >= 0;
    return this.#handlers.get(topic) ?? [...this.#handlers].find(([pattern]) => isMatch(pattern))?.[1] ?? [];
  }

  #waitForInit(): void {
    if (this.#phase !== 'open') holding.add(this);
    if (this.#phase !== 'before-init') return;
    this.#onListening?.();
    // This timer must keep the process alive, and those of a Clock do not.
    const timeout = setTimeout(() => {
      this.open().catch((reason: unknown) => {
        this.#bus.logger.error('TrunklineServer could not start consuming', { error: asError(reason).message });
      });
    }, INIT_GRACE_MS);
    this.#grace = { cancel: () => clearTimeout(timeout) };
  }
}
