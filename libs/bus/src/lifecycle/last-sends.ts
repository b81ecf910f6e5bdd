import type { BusContext } from '../core/context.js';
import { TrunklineError } from '../core/errors/error.js';
import type { SetUpWaits } from '../core/set-up-waits.js';
import type { ShutdownDeadline } from '../core/shutdown-deadline.js';
import { IdleWaiter } from '../core/waiting.js';
import type { SendBatcher } from '../send/send-batcher.js';

export interface ShutdownDependencies extends Pick<BusContext, 'service' | 'engine' | 'clock' | 'logger'> {
  readonly batcher: SendBatcher;
  readonly setUps: SetUpWaits;
  readonly shutdownDeadline: ShutdownDeadline;
}

/** The sends that a shutdown waits for, and gives up at its deadline. */
export class LastSends {
  /** The running calls of `publish` and `enqueue`, which may not have reached the batcher yet. */
  #calls = 0;
  readonly #idle = new IdleWaiter(() => this.#calls === 0);
  #acceptsUntilMs: number | undefined;
  #oldest: object | undefined;

  constructor(private readonly deps: ShutdownDependencies) {
    deps.shutdownDeadline.addPending(() => this.#calls + deps.batcher.pending > 0);
  }

  started(channel: string): void {
    if (this.#acceptsUntilMs !== undefined && this.deps.clock.monotonicMs() >= this.#acceptsUntilMs)
      throw new TrunklineError('CLOSED', `${channel}: not sent, because the bus is closing`);
    this.#calls += 1;
  }

  ended(): void {
    this.#calls -= 1;
    this.#idle.changed();
  }

  /** Rejects new sends after `acceptsMs`, so that a sender that never pauses does not hold up the shutdown. */
  flush(acceptsMs: number): Promise<void> {
    this.#acceptsUntilMs = this.deps.clock.monotonicMs() + acceptsMs;
    return this.#idle.wait();
  }

  /** Returns the oldest pending batch or set-up, if it was also the oldest at the previous call. */
  findStalled(): object | undefined {
    const before = this.#oldest;
    this.#oldest = this.deps.batcher.oldestBatch ?? this.deps.setUps.oldest;
    return before === this.#oldest ? before : undefined;
  }

  /** Returns whether any send was pending. */
  giveUp(): boolean {
    const { batcher, setUps, logger } = this.deps;
    const sends = Math.max(this.#calls, batcher.pending);
    const detail = 'the shutdown reached its deadline; the message may or may not have been stored';
    const error = new TrunklineError('ENGINE_UNAVAILABLE', detail);
    const channels = [...batcher.failAll(error), ...setUps.failAll(error)].join(', ');
    if (sends === 0) return false; // Only calls were waiting for a set-up.
    logger.warn('shutdown gave up sends at its deadline; they may not have been stored', { sends, channels });
    return true;
  }
}
