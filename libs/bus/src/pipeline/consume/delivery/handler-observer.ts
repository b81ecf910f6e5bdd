import type { BusContext } from '../../../core/context.js';
import type { Deliver, Delivery } from '../../../core/engine.js';
import { DeliveredMessage, type Message } from '../../../core/messages/message.js';
import type { HandledBy } from '../../../core/monitoring/observer.js';

/** The latest attempt that was reported. One that exceeds its timeout fails a second time when its handler returns. */
const reportedAttempts = new WeakMap<Delivery, number>();

/** Runs the messages of one handler in the context that the bus's observer creates, and reports their failures to it. */
export class HandlerObserver {
  constructor(
    private readonly deps: Pick<BusContext, 'engine' | 'observer'>,
    private readonly by: HandledBy,
  ) {}

  /** The engine has already isolated each delivery. */
  wrap(deliver: Deliver): Deliver {
    if (this.deps.observer?.runInContext === undefined) return deliver;
    return (delivery) => this.#inContext(new DeliveredMessage(delivery), () => deliver(delivery));
  }

  runBatch(messages: readonly Message[], run: () => Promise<void>): Promise<void> {
    const { observer } = this.deps;
    return this.inNewContext(undefined, observer === undefined ? run : () => observer.batch(this.by, messages, run));
  }

  /** For a caller that may be in the context of another message, such as a timer that several messages share. */
  inNewContext<T>(message: Message | undefined, run: () => T): T {
    const enter = (): T => this.#inContext(message, run);
    return (this.deps.engine.capabilities.runtime?.isolated?.(enter) ?? enter)(undefined);
  }

  failed({ original: message }: DeliveredMessage, reason: unknown): void {
    const { observer } = this.deps;
    if (observer === undefined || reportedAttempts.get(message.delivery) === message.attempt) return;
    reportedAttempts.set(message.delivery, message.attempt);
    observer.messageFailed?.(this.by, message, message.maskedError ?? reason);
  }

  /** The outcome of `run` bypasses the observer, which therefore cannot change it. */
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
