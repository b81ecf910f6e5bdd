import type { BusContext } from '../../core/context.js';
import { TrunklineError } from '../../core/errors/error.js';
import type { PendingOperations } from '../../core/lifetime/pending-operations.js';
import type { SendQueues } from '../../core/lifetime/send-queues.js';
import { FLUSH_MS, type ShutdownDeadline } from '../../core/lifetime/shutdown-deadline.js';
import { IdleWaiter, waitAtMost } from '../../core/waiting.js';
import type { SendBatcher } from '../../pipeline/send/send-batcher.js';
import { GivenUpLog } from './given-up-log.js';

const CHECK_MS = 250;

export interface ShutdownDependencies extends Pick<BusContext, 'service' | 'engine' | 'clock' | 'logger'> {
  readonly batcher: SendBatcher;
  readonly sendQueues: SendQueues;
  readonly operations: PendingOperations;
  readonly sendSteps: PendingOperations;
  readonly shutdownDeadline: ShutdownDeadline;
}

/** The sends that a shutdown waits for, and gives up at its deadline. */
export class LastSends {
  readonly log: GivenUpLog;
  /** The running calls of `publish` and `enqueue`, which may not have reached the batcher yet. */
  #calls = 0;
  readonly #idle = new IdleWaiter(() => this.#calls === 0);
  #acceptsUntilMs: number | undefined;

  constructor(private readonly deps: ShutdownDependencies) {
    const message = 'shutdown gave up sends at its deadline; they may not have been stored';
    this.log = new GivenUpLog(deps, message, ['sends', 'channels']);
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

  /** Whether a send is waiting for the engine, a codec or the claim store. */
  get areWaiting(): boolean {
    return this.#oldest !== undefined;
  }

  /**
   * After the deadline, gives up the sends once one has waited for the delivery timeout. A codec or a claim store may have
   * no timeout of its own.
   */
  async enforceTimeout(until: Promise<unknown>): Promise<void> {
    const { clock, shutdownDeadline: deadline } = this.deps;
    let [oldest, sinceMs] = [this.#oldest, clock.monotonicMs()];
    while (!(await waitAtMost(clock, CHECK_MS, until))) {
      if (this.#oldest !== oldest) [oldest, sinceMs] = [this.#oldest, clock.monotonicMs()];
      const isOverdue = oldest !== undefined && clock.monotonicMs() - sinceMs >= deadline.deliveryTimeoutMs;
      if (isOverdue && deadline.remainingMs <= FLUSH_MS) this.giveUp();
    }
  }

  get #oldest(): object | undefined {
    const { batcher, sendQueues, sendSteps } = this.deps;
    return sendSteps.oldest ?? sendQueues.oldest ?? batcher.oldestBatch;
  }

  /** The last call also logs the sends that it cannot reject, such as those in an interceptor. */
  giveUp({ isLast = false }: { readonly isLast?: boolean } = {}): void {
    const { batcher, sendQueues, sendSteps } = this.deps;
    const sends = Math.max(this.#calls, batcher.pending); // It is 0 if only calls are waiting for a set-up.
    const detail = 'the shutdown reached its deadline; the message may or may not have been stored';
    const error = new TrunklineError('ENGINE_UNAVAILABLE', detail);
    const channels = [...batcher.failAll(error), ...sendQueues.failAll(error), ...sendSteps.failAll(detail)];
    this.log.add(channels.length > 0 || isLast ? sends : 0, channels);
  }
}
