import type { BusContext } from '../core/context.js';
import { TrunklineError } from '../core/errors/error.js';
import { type RetrierDependencies, StartRetrier } from '../core/start-retrier.js';
import { SendGate } from './send-gate.js';

/** The start of a bus with `connectInBackground`: its retries, the sends that wait for it, and its health meanwhile. */
export class BackgroundStart {
  readonly retrier: StartRetrier;
  readonly sends: SendGate;
  /** Resolves when the start has succeeded, failed or been stopped. */
  settled: Promise<void> = Promise.resolve();
  #failure: TrunklineError | undefined;
  #isStopped = false;

  constructor(private readonly deps: RetrierDependencies & Pick<BusContext, 'limits'>) {
    this.retrier = new StartRetrier(deps);
    this.sends = new SendGate(deps, () => this.reason);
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
        this.sends.fail(this.#failure);
        logger.error(`Start-up failed and will not be retried: ${this.#failure.message}`);
      },
    );
  }

  stop(): void {
    this.#isStopped = true;
    this.retrier.stop();
    this.sends.fail(new TrunklineError('CLOSED', 'not sent: the bus was closed before its engine connected'));
  }
}
