import type { BusContext } from '../../../core/context.js';
import type { Delivery } from '../../../core/engine.js';
import { errorSummary } from '../../../core/errors/error-text.js';
import { TrunklineError } from '../../../core/errors/error.js';
import { errorMessage } from '../../../core/errors/thrown-value.js';
import { positionOf } from '../../../core/messages/log-position.js';
import type { DeliveredMessage } from '../../../core/messages/message.js';
import type { HandledBy } from '../../../core/monitoring/observer.js';
import type { HandlerConsumer } from '../handler-consumer.js';
import type { FinalFailure } from './dead-letter-writer.js';
import type { FailureCause } from './failure-outcome.js';

/** One delivery of a message to a consumer. */
export interface Attempt {
  readonly message: DeliveredMessage;
  readonly consumer: HandlerConsumer;
  /** When the handler started, on the monotonic clock. Absent if it did not run. */
  readonly startedMs?: number | undefined;
}

/** How an attempt ended, if not in success. A `dead-letter` is followed by the result of each try to write it. */
export type AttemptEnd =
  | { readonly kind: 'cancelled' | 'expired' }
  | { readonly kind: 'release' | 'dead-letter'; readonly reason: unknown }
  | { readonly kind: 'retry'; readonly reason: unknown; readonly cause: FailureCause; readonly delayMs: number }
  | { readonly kind: 'letter-written'; readonly failure: FinalFailure; readonly channel: string }
  | { readonly kind: 'letter-failed'; readonly failure: FinalFailure; readonly reason: unknown };

/** Reports the attempts of one handler to the counters, the journal, the log, the observers and health. */
export class DeliveryRecorder {
  /** Empty for the handler of a queue or topic itself. */
  readonly #kindName: string;
  /**
   * The crash that was last reported for each message, so that it is not reported again. The key is the headers object,
   * which a retry in this process shares. Such a retry may still carry the crash count.
   */
  readonly #reportedCrashes = new WeakMap<Delivery['headers'], string>();

  constructor(
    private readonly deps: Pick<BusContext, 'logger' | 'observer'>,
    private readonly by: HandledBy,
  ) {
    this.#kindName = by.kindName ?? '';
  }

  /** Reports a run that repeats an interrupted one. */
  repeating(message: DeliveredMessage, { report }: HandlerConsumer, crashes: number): void {
    const { delivery } = message;
    const reason = delivery.repeatReason ?? 'crashed';
    const crash = `${positionOf(delivery)} ${crashes}`;
    if (reason === 'crashed' && this.#reportedCrashes.get(delivery.headers) === crash) return;
    this.#reportedCrashes.set(delivery.headers, crash);
    report.counters.repeated += 1;
    report.failureLog.repeated(message, reason);
    this.deps.observer?.repeated?.(this.by, delivery, reason);
  }

  /** Every successful message passes here, so this takes no {@link Attempt}, which would have to be allocated. */
  succeeded(message: DeliveredMessage, consumer: HandlerConsumer, startedMs: number): void {
    const { delivery, sentError } = message;
    const { report, spec } = consumer;
    report.outcomes.add(this.#kindName, startedMs, sentError);
    if (sentError !== undefined) spec.observer?.failed(message, sentError);
    report.counters.handled += 1;
    if (message.isDuplicate === true) report.duplicates += 1;
    consumer.journal?.record(consumer, delivery, 'succeeded', startedMs);
    if (delivery.attempt > 1) report.blockers.clear(positionOf(delivery));
  }

  /** Reports an event that the handler has no use for. It counts as neither a success nor a failure. */
  ignored(delivery: Delivery, { report }: HandlerConsumer): void {
    report.blockers.clear(positionOf(delivery));
  }

  /** Adds a run that threw to the handler's metrics, whatever its outcome will be. */
  threw({ report }: HandlerConsumer, startedMs: number, reason: unknown): void {
    report.outcomes.add(this.#kindName, startedMs, reason);
  }

  record({ message, consumer, startedMs }: Attempt, end: AttemptEnd): void {
    const { delivery } = message;
    const { report, journal } = consumer;
    const { counters, failureLog, blockers } = report;
    const position = positionOf(delivery);
    switch (end.kind) {
      case 'cancelled':
      case 'expired':
        counters.expired += 1;
        if (end.kind === 'cancelled') report.cancelled += 1;
        journal?.record(consumer, delivery, end.kind, startedMs);
        return blockers.clear(position);
      case 'release':
        journal?.record(consumer, delivery, 'retried', startedMs, message.aborted);
        return failureLog.interrupted(message, end.reason);
      case 'retry': {
        const { reason, cause, delayMs } = end;
        counters.retried += 1;
        journal?.record(consumer, delivery, 'retried', startedMs, reason);
        if (cause === 'outage') blockers.set(position, errorMessage(reason), delivery);
        else blockers.clear(position);
        const isLogged = cause === 'unknown-version' && blockers.setUnknownVersion(errorMessage(reason), delivery);
        if (!isLogged) failureLog.retrying(message, reason, delayMs);
        return this.deps.observer?.retried(this.by, delivery, reason, delayMs);
      }
      case 'dead-letter':
        consumer.spec.observer?.failed(message, end.reason);
        journal?.record(consumer, delivery, 'dead-lettered', startedMs, end.reason);
        return blockers.clear(position);
      case 'letter-written':
        counters.deadLettered += 1;
        this.deps.observer?.deadLettered(this.by, delivery, end.failure.reason);
        failureLog.deadLettered(message, end.failure.reason, end.failure.attempts, end.channel);
        return blockers.clear(position);
      case 'letter-failed': {
        const error = TrunklineError.from(end.reason, 'ENGINE_UNAVAILABLE').message;
        const fields = { place: position, error, reason: errorSummary(end.failure.reason) };
        this.deps.logger.error(`${consumer.name}: a dead letter cannot be written`, fields);
        return blockers.set(position, `the dead letter of ${position} cannot be written: ${error}`, delivery);
      }
    }
  }
}
