import { isFirstWithin, sleep } from '@trunkline/kernel';
import { CodecUnavailable } from '../contracts/codec.js';
import { UnknownVersion } from '../contracts/message-version.js';
import type { BusContext } from '../context.js';
import { type ErrorCode, TrunklineError } from '../errors/error.js';
import { MissingExternalTopic } from '../external-channels.js';
import { exponential, retryDelayMs } from '../options/retry.js';
import { unlessAborted } from '../waiting.js';

const BACKOFF = exponential(250, 5_000);
/** While start-up keeps failing, at most one warning is logged in this interval. */
const LOG_INTERVAL_MS = 60_000;
/** Errors of the environment. A rejected login or a missing permission can be fixed on the broker, like an outage. */
const RETRIED: ReadonlySet<ErrorCode> = new Set([
  'ENGINE_UNAVAILABLE',
  'ENGINE_REFUSED',
  'TIMED_OUT',
  'OVERLOADED',
  'STORE_UNAVAILABLE',
]);

/** What the starts of one bus share. */
export class StartPolicy {
  /** The error of the latest failed attempt in the background. */
  lastError: TrunklineError | undefined;

  constructor(
    readonly deps: Pick<BusContext, 'clock' | 'random' | 'logger' | 'engine'>,
    readonly isBackground: boolean,
  ) {}

  /** For how long callers keep waiting for a step that fails with this error. */
  waitMs(error: TrunklineError): number {
    if (this.isBackground || error instanceof UnknownVersion) return Infinity;
    return error.code === 'ENGINE_UNAVAILABLE' ? (this.deps.engine.capabilities.setUpTimeouts?.connectMs ?? 0) : 0;
  }

  report(error: TrunklineError, attempt: number): void {
    const { clock, logger, engine } = this.deps;
    this.lastError = error;
    if (this.waitMs(error) < Infinity || !isFirstWithin(this, clock, LOG_INTERVAL_MS)) return;
    if (error instanceof UnknownVersion) return logger.warn(`A table cannot load: ${error.message}`, { attempt });
    const subject = error instanceof CodecUnavailable ? "A codec's service" : `The ${engine.name} engine`;
    logger.warn(`${subject} is not available, retrying in the background: ${error.message}`, { attempt });
  }
}

/** A `deferred` start waits for something that must not delay its bus: its activation, or an external topic. */
type StartState = 'new' | 'starting' | 'deferred' | 'retrying' | 'started' | 'failed' | 'cancelled';

interface Waiter {
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
  readonly orDeferred: boolean;
}

/**
 * The start of a bus, a handler or a table. Each step is retried until it succeeds, fails permanently or is cancelled.
 * The policy decides only when callers stop waiting. docs/internals/start.md draws the states.
 */
export class Start {
  state: StartState = 'new';
  /** Why it has not started. */
  error: TrunklineError | undefined;
  /** Whether a step has found an external topic missing. */
  hasAwaitedTopic = false;
  readonly #abort = new AbortController();
  /** Aborted when it fails or is cancelled, and never after it has started. */
  readonly signal: AbortSignal = this.#abort.signal;
  readonly #waiters = new Set<Waiter>();
  #endBackoff: AbortController | undefined;
  #activate: (() => void) | undefined;

  constructor(private readonly policy: StartPolicy) {}

  /** Only the first call has an effect. */
  run(steps: () => Promise<void>): void {
    if (this.state !== 'new') return;
    this.state = 'starting';
    steps().then(
      () => this.#enter('started'),
      (reason: unknown) => this.#enter('failed', TrunklineError.from(reason, 'ENGINE_UNAVAILABLE')),
    );
  }

  /** Calls `attempt` until it resolves. A cancellation does not wait for the attempt in flight. */
  async step(attempt: () => Promise<unknown>): Promise<void> {
    const { clock, random } = this.policy.deps;
    const sinceMs = clock.monotonicMs();
    for (let count = 1; ; count++) {
      try {
        await unlessAborted(this.signal, attempt);
        return this.#enter('starting');
      } catch (reason) {
        const error = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE');
        if (!RETRIED.has(error.code)) throw error;
        this.hasAwaitedTopic ||= error instanceof MissingExternalTopic;
        const isDeferred = error instanceof MissingExternalTopic && this.policy.isBackground;
        if (!isDeferred) this.policy.report(error, count);
        else if (this.state !== 'deferred') this.policy.deps.logger.info(`Waiting in the background: ${error.detail}`);
        this.#enter(isDeferred ? 'deferred' : 'retrying', error);
        const leftMs = sinceMs + this.policy.waitMs(error) - clock.monotonicMs();
        this.#endBackoff = leftMs > 0 ? undefined : new AbortController();
        if (leftMs <= 0) for (const waiter of this.#waiters) this.#settle(waiter, error);
        const delayMs = Math.min(retryDelayMs(BACKOFF, count, random), leftMs > 0 ? leftMs : Infinity);
        await sleep(clock, delayMs, this.signal, this.#endBackoff?.signal);
      }
    }
  }

  /** A step that waits for {@link activate}. */
  defer(): Promise<void> {
    this.#enter('deferred');
    return unlessAborted(this.signal, () => new Promise((resolve) => (this.#activate = resolve)));
  }

  activate(): void {
    if (this.#activate === undefined) return;
    this.#enter('starting');
    this.#activate();
    this.#activate = undefined;
  }

  /** Resolves when it has started. After a rejection, a further call makes the next attempt begin, and reports its result. */
  ready({ orDeferred = false } = {}): Promise<void> {
    this.#endBackoff?.abort();
    return new Promise((resolve, reject) => {
      const waiter = { resolve, reject, orDeferred };
      this.#waiters.add(waiter);
      this.#notify(waiter);
    });
  }

  /** `ready` rejects with `error`, or else resolves. It has no effect on a start that has ended. */
  cancel(error?: TrunklineError): void {
    this.#enter('cancelled', error);
  }

  get #hasEnded(): boolean {
    return this.state === 'started' || this.signal.aborted;
  }

  #enter(state: StartState, error?: TrunklineError): void {
    if (this.#hasEnded) return;
    this.state = state;
    this.error = error;
    if (state === 'failed' || state === 'cancelled') this.#abort.abort();
    for (const waiter of this.#waiters) this.#notify(waiter);
  }

  #notify(waiter: Waiter): void {
    if (this.#hasEnded) this.#settle(waiter, this.error);
    else if (this.state === 'deferred' && waiter.orDeferred) this.#settle(waiter, undefined);
  }

  #settle(waiter: Waiter, error: Error | undefined): void {
    this.#waiters.delete(waiter);
    if (error === undefined) waiter.resolve();
    else waiter.reject(error);
  }
}
