import type { BusContext } from '../core/context.js';
import type { EngineRole } from '../core/engine.js';
import { TrunklineError, abortedError } from '../core/errors/error.js';
import { type RetrierDependencies, StartRetrier } from '../core/start-retrier.js';

/** The start of a bus with `connectInBackground`: its retries, the sends that wait for it, and its health meanwhile. */
export class BackgroundStart {
  readonly retrier: StartRetrier;
  /** Both are the same gate, unless the engine is combined. */
  readonly sends: Readonly<Record<EngineRole, SendGate>>;
  /** Resolves when the start has succeeded, failed or been stopped. */
  settled: Promise<void> = Promise.resolve();
  #failure: TrunklineError | undefined;
  #isStopped = false;

  constructor(private readonly deps: RetrierDependencies & Pick<BusContext, 'limits'>) {
    this.retrier = new StartRetrier(deps);
    const createGate = (): SendGate => new SendGate(deps, () => this.reason);
    const topics = createGate();
    this.sends = { topics, rest: deps.engine.capabilities.combination === undefined ? topics : createGate() };
  }

  /** Why the bus is not running. */
  get reason(): string {
    if (this.#failure !== undefined) return `start-up failed: ${this.#failure.message}`;
    const { lastError } = this.retrier;
    const connecting = `connecting to the ${this.deps.engine.name} engine`;
    return lastError === undefined ? connecting : `${connecting}: ${lastError.message}`;
  }

  /** Reports the outcome of `starting`, which no caller waits for. */
  watch(starting: Promise<void>): void {
    const { logger, engine } = this.deps;
    this.settled = starting.then(
      () => logger.info(`Connected to the ${engine.name} engine`),
      (reason: unknown) => {
        if (this.#isStopped) return;
        this.#failure = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE');
        this.retrier.stop();
        this.#failSends(this.#failure);
        logger.error(`Start-up failed and will not be retried: ${this.#failure.message}`);
      },
    );
  }

  stop(): void {
    this.#isStopped = true;
    this.retrier.stop();
    this.#failSends(new TrunklineError('CLOSED', 'not sent: the bus was closed before its engine connected'));
  }

  #failSends(error: TrunklineError): void {
    for (const gate of Object.values(this.sends)) gate.fail(error);
  }
}

/** Holds sends, in order, until the engine has connected. A send that is rejected here was not sent and never will be. */
class SendGate {
  readonly #waiting = new Set<(error?: TrunklineError) => void>();
  #isOpen = false;

  /** `reason` returns why the engine is not connected. */
  constructor(
    private readonly deps: Pick<BusContext, 'clock' | 'limits'>,
    private readonly reason: () => string,
  ) {}

  /** Resolves once the gate is open. Rejects with `ENGINE_UNAVAILABLE`, `OVERLOADED`, `ABORTED`, or the error of `fail`. */
  wait(channel: string, timeoutMs: number, signal: AbortSignal | undefined): Promise<void> {
    if (this.#isOpen) return Promise.resolve();
    const { clock, limits } = this.deps;
    if (signal?.aborted === true) return Promise.reject(abortedError(channel, signal));
    if (this.#waiting.size >= limits.maxPendingSends) {
      const detail = `${channel}: ${limits.maxPendingSends} sends are waiting for a connection (limits.maxPendingSends)`;
      return Promise.reject(new TrunklineError('OVERLOADED', detail));
    }
    const waitMs = timeoutMs < limits.connectWaitMs ? timeoutMs : limits.connectWaitMs;
    return new Promise((resolve, reject) => {
      const settle = (error?: TrunklineError): void => {
        this.#waiting.delete(settle);
        timer.cancel();
        signal?.removeEventListener('abort', onAbort);
        if (error === undefined) resolve();
        else reject(error);
      };
      const onAbort = (): void => settle(abortedError(channel, signal));
      const timer = clock.after(waitMs, () => {
        const detail = `${channel}: not sent after waiting ${waitMs} ms for a connection; ${this.reason()}`;
        settle(new TrunklineError('ENGINE_UNAVAILABLE', detail));
      });
      signal?.addEventListener('abort', onAbort);
      this.#waiting.add(settle);
    });
  }

  open(): void {
    this.#isOpen = true;
    for (const settle of this.#waiting) settle();
  }

  /** Rejects the sends that are waiting. */
  fail(error: TrunklineError): void {
    for (const settle of this.#waiting) settle(error);
  }
}
