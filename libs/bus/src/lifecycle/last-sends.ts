import type { BusContext } from '../core/context.js';
import { TrunklineError } from '../core/errors/error.js';
import type { SetUpWaits } from '../core/set-up-waits.js';
import { FLUSH_MS, type ShutdownDeadline } from '../core/shutdown-deadline.js';
import { IdleWaiter } from '../core/waiting.js';
import type { SendBatcher } from '../send/send-batcher.js';

/** A batch or a set-up that is in flight for this long indicates an outage. */
const STALL_MS = 1_000;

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
  #stalledAtMs = -Infinity;

  constructor(private readonly deps: ShutdownDependencies) {
    deps.shutdownDeadline.addPending(() => this.#calls + deps.batcher.pending > 0);
  }

  get isStalled(): boolean {
    return this.deps.clock.monotonicMs() - this.#stalledAtMs < FLUSH_MS;
  }

  markStalled(): void {
    this.#stalledAtMs = this.deps.clock.monotonicMs();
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

  /** Gives up stalled sends from the deadline on, even during the hooks: an HTTP request or an outbox may wait for them. */
  async watch(closed: Promise<void>): Promise<void> {
    const { batcher, setUps, shutdownDeadline: deadline } = this.deps;
    const oldest = (): object | undefined => batcher.oldestBatch ?? setUps.oldest;
    for (let leftMs = deadline.remainingMs; leftMs > 0 || this.isStalled; leftMs = deadline.remainingMs) {
      if (leftMs <= 0) this.giveUp();
      const [before, delayMs] = [oldest(), leftMs > 0 ? Math.min(STALL_MS, leftMs) : STALL_MS];
      if (await deadline.poll(closed, delayMs)) return;
      if (delayMs === STALL_MS && before !== undefined && before === oldest()) this.markStalled();
    }
  }

  giveUp(): void {
    const { batcher, setUps, logger } = this.deps;
    const sends = Math.max(this.#calls, batcher.pending);
    const detail = 'the shutdown reached its deadline; the message may or may not have been stored';
    const error = new TrunklineError('ENGINE_UNAVAILABLE', detail);
    const channels = [...batcher.failAll(error), ...setUps.failAll(error)].join(', ');
    if (sends === 0) return; // Only calls were waiting for a set-up.
    logger.warn('shutdown gave up sends at its deadline; they may not have been stored', { sends, channels });
  }
}
