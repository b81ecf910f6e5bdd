import type { BusContext } from '../../../core/context.js';
import type { Deliver, Delivery } from '../../../core/engine.js';
import { DeliveredMessage, type Message } from '../../../core/messages/message.js';
import type { HandledBy } from '../../../core/monitoring/observer.js';

/**
 * The latest attempt of each delivery whose failure was reported. An attempt that exceeds its timeout fails a second
 * time when its handler returns, and must be reported only once.
 */
const reportedAttempts = new WeakMap<Delivery, number>();

/** Runs the messages of one handler in the context that the bus's observer creates, and reports their failures to it. */
export class HandlerObserver {
  constructor(
    private readonly deps: Pick<BusContext, 'engine' | 'observer'>,
    private readonly by: HandledBy,
  ) {}

  /**
   * Runs each delivery in the observer's context. The engine already starts each delivery in a clean async context, so
   * `inNewContext` is not needed.
   */
  wrap(deliver: Deliver): Deliver {
    if (this.deps.observer?.runInContext === undefined) return deliver;
    return (delivery) => this.#inContext(new DeliveredMessage(delivery), () => deliver(delivery));
  }

  runBatch(messages: readonly Message[], run: () => Promise<void>): Promise<void> {
    const { observer } = this.deps;
    return this.inNewContext(undefined, observer === undefined ? run : () => observer.batch(this.by, messages, run));
  }

  /**
   * Leaves the current async context, and calls `run` in the observer's context for `message`. Use this where the
   * current context may belong to another message, as in a timer that several messages share.
   */
  inNewContext<T>(message: Message | undefined, run: () => T): T {
    const enter = (): T => this.#inContext(message, run);
    return (this.deps.engine.capabilities.runtime.isolated?.(enter) ?? enter)(undefined);
  }

  failed({ original: message }: DeliveredMessage, reason: unknown): void {
    const { observer } = this.deps;
    if (observer === undefined || reportedAttempts.get(message.delivery) === message.attempt) return;
    reportedAttempts.set(message.delivery, message.attempt);
    observer.messageFailed?.(this.by, message, message.maskedError ?? reason);
  }

  /**
   * Calls `run` in the observer's context. The result or error does not pass through `runInContext`, so the observer
   * cannot change it.
   */
  #inContext<T>(message: Message | undefined, run: () => T): T {
    const { observer } = this.deps;
    if (observer?.runInContext === undefined) return run();
    let outcome!: { readonly result: T } | { readonly reason: unknown };
    observer.runInContext(this.by, message, () => {
      try {
        outcome = { result: run() };
      } catch (reason) {
        outcome = { reason };
      }
    });
    if ('reason' in outcome) throw outcome.reason;
    return outcome.result;
  }
}
