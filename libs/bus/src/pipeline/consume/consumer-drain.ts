import type { Clock, Timer } from '@trunkline/kernel';
import type { DeliveredMessage } from '../../core/messages/message.js';
import { DEFAULT_DRAIN_MS, SHUTDOWN_WAIT_MS } from '../../core/options/run-times.js';
import { IdleWaiter } from '../../core/waiting.js';
import type { AbortableMessages } from './abortable-messages.js';

/**
 * Waits for the last runs of a consumer that has stopped. After its `drainMs`, a run's signal is aborted, but its
 * message stays with this process until the run ends or the deadline of `endWithin` passes.
 */
export class ConsumerDrain {
  /** The runs whose `drainMs` has not passed. */
  readonly #awaited = new Map<DeliveredMessage, Timer | undefined>();
  readonly #deadlines: Timer[] = [];
  readonly #overdue = new IdleWaiter(() => this.#awaited.size === 0 || this.#hasEnded);
  readonly #idle = new IdleWaiter(() => this.running.size === 0 || this.#hasEnded);
  #hasEnded = false;

  constructor(
    private readonly clock: Clock,
    private readonly running: AbortableMessages,
    private readonly defaultMs: number | undefined,
  ) {
    for (const message of running) this.add(message);
  }

  add(message: DeliveredMessage): void {
    const drainMs = message.drainMs ?? this.defaultMs;
    // Without a `drainMs`, the signal of a job or event is aborted early, so that a handler that observes it lets the
    // message continue in another process. A request is not aborted early, because a second run would be too late for
    // its caller.
    const early = this.#after(drainMs === undefined ? DEFAULT_DRAIN_MS : Infinity, () => {
      if (!message.isRequest) this.running.interruptForShutdown(message);
    });
    const limit = this.#after(drainMs ?? SHUTDOWN_WAIT_MS, () => {
      message.isPastDrain = true;
      this.running.interruptForShutdown(message);
      this.delete(message);
    });
    this.#awaited.set(message, { cancel: () => [early, limit].forEach((timer) => timer?.cancel()) });
  }

  /** Stops waiting for a run. */
  delete(message: DeliveredMessage): void {
    this.#awaited.get(message)?.cancel();
    this.#awaited.delete(message);
    this.#overdue.changed();
    this.#idle.changed();
  }

  /** Replaces every `drainMs` with a deadline, at which the drain ends. */
  endWithin(deadlineMs: number): void {
    for (const timer of this.#awaited.values()) timer?.cancel();
    const deadline = this.#after(deadlineMs, () => this.#end());
    if (deadline !== undefined) this.#deadlines.push(deadline);
  }

  /** Resolves when every run has finished or exceeded its `drainMs`. */
  waited(): Promise<void> {
    return this.#overdue.wait();
  }

  /** Resolves when every run has finished, or at the deadline. */
  async ended(): Promise<void> {
    await this.#idle.wait();
    this.#end();
  }

  #end(): void {
    this.#hasEnded = true;
    for (const timer of [...this.#deadlines, ...this.#awaited.values()]) timer?.cancel();
    this.#overdue.changed();
    this.#idle.changed();
  }

  #after(delayMs: number, run: () => void): Timer | undefined {
    return delayMs === Infinity || this.#hasEnded ? undefined : this.clock.after(delayMs, run);
  }
}
