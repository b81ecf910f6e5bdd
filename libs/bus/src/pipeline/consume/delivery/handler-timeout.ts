import type { Clock } from '@trunkline/kernel';
import { checkedTimeout } from '../../../core/contracts/contract.js';
import type { Delivery } from '../../../core/engine.js';
import type { TrunklineError } from '../../../core/errors/error.js';
import type { BatchHandler } from '../../../core/options/handler-options.js';
import { wrongType } from '../../../core/options/input-types.js';
import { afterRemainingWork } from '../../../core/messages/early-responses.js';
import { positionOf } from '../../../core/messages/log-position.js';
import type { DeliveredMessage } from '../../../core/messages/message.js';
import type { RunController } from '../../../core/messages/run-signals.js';
import { handlerTimedOut } from '../../../core/options/timeouts.js';
import type { Handle, Handler } from './intercepted-handler.js';
import type { HandlerObserver } from './handler-observer.js';

/** How long a handler may take to react to its aborted signal before health reports it. */
export const REACTION_MS = 1_000;

const overdueTimes = new WeakMap<Delivery, number>();

/**
 * The monotonic time at which a run with a `timeoutMs` is overdue: its timeout plus `REACTION_MS`. Undefined if the
 * delivery has no such run in progress.
 */
export function overdueAtMs(delivery: Delivery): number | undefined {
  return overdueTimes.get(delivery);
}

/** Enforces the `timeoutMs` of one handler. A handler without the option is not wrapped. */
export class HandlerTimeout {
  /** The runs that are past their timeout, oldest first. */
  readonly #overdue = new Set<{ readonly position: string; readonly sinceMs: number }>();
  readonly #abandoned = new WeakMap<Delivery, Promise<unknown>>();

  private constructor(
    private readonly handlerName: string,
    private readonly timeoutMs: number,
    private readonly clock: Clock,
    private readonly observer: HandlerObserver,
  ) {}

  /** Returns undefined if `timeoutMs` is not set. Throws `MISUSE` if it is invalid. */
  static of(
    handlerName: string,
    timeoutMs: number | undefined,
    clock: Clock,
    observer: HandlerObserver,
  ): HandlerTimeout | undefined {
    if (timeoutMs === undefined) return undefined;
    if (typeof timeoutMs !== 'number') throw wrongType(`${handlerName}: timeoutMs`, 'a number', timeoutMs);
    return new HandlerTimeout(handlerName, checkedTimeout(handlerName, timeoutMs), clock, observer);
  }

  /** For health: describes the oldest run that ignores its aborted signal. */
  readonly problem = (): string | undefined => {
    const [oldest] = this.#overdue;
    if (oldest === undefined || this.clock.monotonicMs() - oldest.sinceMs < REACTION_MS) return undefined;
    return `the handler of ${oldest.position} exceeded timeoutMs (${this.timeoutMs}) and is still running; it must observe message.signal`;
  };

  /**
   * Adds the timeout to a handler of single messages. A run that times out rejects only when the handler has returned,
   * so that no message with the same key overlaps it. The timeout is reported immediately, because the handler may
   * never return.
   */
  wrap(handler: Handler): Handler {
    return (payload: unknown, message: DeliveredMessage) =>
      this.#run(
        [message],
        ([timed]) => (handler as Handle)(payload, timed!),
        (error) => this.observer.failed(message, error),
      );
  }

  /** Like {@link wrap}. The time counts from the start of the batch, and a timeout fails all of its messages. */
  wrapBatch(handler: BatchHandler<never>): BatchHandler<never> {
    return async (payloads, messages) => {
      const batch = messages as DeliveredMessage[];
      const report = (error: TrunklineError): void => {
        for (const message of batch) this.observer.inNewContext(message, () => this.observer.failed(message, error));
      };
      await this.#run(batch, (timed) => handler(payloads, timed), report);
    };
  }

  /**
   * Adds the timeout to a responder. Unlike with {@link wrap}, a run rejects as soon as it times out, because a caller
   * is waiting. {@link returned} resolves when the responder has actually returned.
   */
  wrapResponder(handler: Handler): Handler {
    return (payload: unknown, message: DeliveredMessage) =>
      new Promise((resolve, reject) => {
        const abandon = (error: TrunklineError): void => {
          this.#abandoned.set(message.delivery, settled);
          reject(error);
        };
        const running = this.#run([message], ([timed]) => (handler as Handle)(payload, timed!), abandon);
        const settled: Promise<void> = running.then(resolve, reject);
      });
  }

  /** Resolves when the responder of a request that timed out has returned. */
  returned(delivery: Delivery): Promise<unknown> | undefined {
    return this.#abandoned.get(delivery);
  }

  /**
   * Starts the timer of one run, and returns a function to call when the handler returns. If an interceptor has
   * responded while its method is still running, the timer continues until that method ends.
   */
  start(message: DeliveredMessage, onTimeout: (error: TrunklineError) => void): () => void {
    let forget: (() => void) | undefined;
    const timer = this.clock.after(this.timeoutMs, () => {
      const run = { position: positionOf(message.delivery), sinceMs: this.clock.monotonicMs() };
      this.#overdue.add(run);
      forget = () => this.#overdue.delete(run);
      onTimeout(handlerTimedOut(`${this.handlerName}: the handler exceeded timeoutMs (${this.timeoutMs})`));
    });
    return () =>
      afterRemainingWork(message.delivery, () => {
        timer.cancel();
        forget?.();
      });
  }

  /**
   * Runs the handler with copies of the messages, whose own signals the timeout aborts. If it aborted the originals,
   * the pipeline would treat the run as interrupted, which uses no attempt, instead of as failed.
   */
  async #run(
    messages: readonly DeliveredMessage[],
    run: (timed: DeliveredMessage[]) => unknown,
    onTimeout: (error: TrunklineError) => void,
  ): Promise<unknown> {
    const links = messages.map(linkedCopy);
    const overdueMs = this.clock.monotonicMs() + this.timeoutMs + REACTION_MS;
    for (const { delivery } of messages) overdueTimes.set(delivery, overdueMs);
    let timedOut: TrunklineError | undefined;
    const end = this.start(messages[0]!, (error) => {
      timedOut = error;
      for (const { controller } of links) controller.abort(error);
      onTimeout(error);
    });
    try {
      const result = await run(links.map(({ copy }) => copy));
      if (timedOut === undefined) return result;
    } catch (reason) {
      if (timedOut === undefined) throw reason;
    } finally {
      end();
      for (const { delivery } of messages) overdueTimes.delete(delivery);
      for (const { unlink } of links) unlink();
    }
    throw timedOut;
  }
}

interface LinkedCopy {
  readonly copy: DeliveredMessage;
  readonly controller: RunController;
  readonly unlink: () => void;
}

/** A copy of a message whose signal is aborted by the original's, or by `controller`. */
function linkedCopy(message: DeliveredMessage): LinkedCopy {
  const { unreadSignal: signal, signals } = message;
  const isOwn = signals.owns(signal); // An interceptor may have replaced it.
  const controller = signals.create(isOwn ? signal : undefined);
  const forward = (): void => controller.abort(message.abortReason);
  if (message.isAborted) forward();
  else if (!isOwn) signal.addEventListener('abort', forward);
  const unlink = (): void => signal.removeEventListener('abort', forward);
  return { copy: message.withSignal(controller.signal), controller, unlink };
}
