import { type Clock, type LogFields, type Logger, printable } from '@trunkline/kernel';
import { errorStack, errorSummary } from '../../../core/errors/error-text.js';
import { CallFailed, Reject, RetryLater } from '../../../core/errors/error.js';
import { errorResponseOf, isErrorStatus } from '../../../core/errors/error-response.js';
import { HEADER } from '../../../core/messages/headers.js';
import { kindInHeaders } from '../../../core/contracts/job-kinds.js';
import type { DeliveredMessage } from '../../../core/messages/message.js';
import type { RepeatReason } from '../../../core/monitoring/observer.js';
import { propertyOf } from '../../../core/errors/thrown-value.js';
import type { HandlerObserver } from '../delivery/handler-observer.js';
import { PossibleRepeats } from './possible-repeats.js';

const REPEAT_CAUSES: Readonly<Record<RepeatReason, string>> = {
  'lease-expired': 'its worker exited, was cut off, or blocked for longer than leaseMs',
  interrupted: 'its earlier run was aborted by a shutdown or an outage',
  crashed: 'the process that had it exited or stopped responding',
};

/**
 * Logs the failures and repeats of one handler: one line for each. The stack trace is logged once, when the failure is
 * final. It also reports to the observer each failure that is not a dead letter.
 */
export class FailureLog {
  readonly possibleRepeats: PossibleRepeats;
  /** All messages of a batch fail with the same error object; its stack is logged with the first of them. */
  #lastTraced: unknown;

  /** `handler` is the handler's kind and contract, such as `work email.send`. */
  constructor(
    clock: Clock,
    private readonly logger: Logger,
    private readonly handler: string,
    private readonly group: string | undefined,
    private readonly queue?: string,
    private readonly observer?: HandlerObserver,
  ) {
    this.possibleRepeats = new PossibleRepeats(clock, (ids) => {
      const line = `${handler}: running ${ids.length} more message(s) again, which may not have started before`;
      logger.warn(line, { messageIds: ids.join(' '), ...(group !== undefined && { group }), reason: 'lease-expired' });
    });
  }

  /** Logs an attempt that will be retried. A `RetryLater` counts as a failure only if it has a cause. */
  retrying(message: DeliveredMessage, reason: unknown, delayMs: number): void {
    const fields = { ...this.#fields(message), delayMs };
    if (reason instanceof RetryLater && reason.cause === undefined) {
      this.logger.debug(`${this.handler}: attempt ${message.attempt} postponed: ${errorSummary(reason)}`, fields);
    } else {
      this.logger.warn(this.#attemptFailed(message, reason), fields);
      this.observer?.failed(message, reason instanceof RetryLater ? reason.cause : reason);
    }
  }

  /** Logs a run that ended without an outcome after its signal was aborted. Such a run uses no attempt. */
  interrupted(message: DeliveredMessage, reason: unknown): void {
    const fields = { ...this.#fields(message), reason: errorSummary(message.aborted) };
    if (!isAbort(message, reason)) {
      this.logger.warn(this.#attemptFailed(message, reason), fields);
      if (!(reason instanceof RetryLater)) this.observer?.failed(message, reason);
    } else if (!message.isAbandoned)
      this.logger.warn(`${this.handler}: a run was aborted, so its ${this.#noun} may run again`, fields);
  }

  /** Logs a message that goes back to the engine while its handler is still running. */
  abandoned(message: DeliveredMessage, reason: string): void {
    const line = `${this.handler}: gave up a running ${this.#noun}, which may run again`;
    this.#warnInContextOf(message, line, { ...this.#fields(message), reason });
  }

  /** Logs a run that seems never to end. `after` names the limit that the run has passed, and the remedy. */
  hung(message: DeliveredMessage, after: string): void {
    this.#warnInContextOf(
      message,
      `${this.handler}: a ${this.#noun} is still running after ${after}`,
      this.#fields(message),
    );
  }

  repeated(message: DeliveredMessage, reason: RepeatReason): void {
    const doubt = reason === 'lease-expired' && this.queue === undefined ? '; it may not have started there' : '';
    if (doubt !== '' && this.possibleRepeats.collect(printable(message.id))) return;
    const line = `${this.handler}: running a ${this.#noun} again, because ${REPEAT_CAUSES[reason]}${doubt}`;
    this.logger.warn(line, { ...this.#fields(message), reason });
  }

  /** Logs a dead letter that was stored in `channel`. `attempts` is 0 if the handler never ran. */
  deadLettered(message: DeliveredMessage, reason: unknown, attempts: number, channel: string): void {
    const when = attempts === 0 ? 'before its handler ran' : `after attempt ${attempts} failed`;
    const fields = { ...this.#fields(message), deadLetters: channel, ...this.#stack(reason) };
    this.logger.error(`${this.handler}: message dead-lettered ${when}: ${errorSummary(reason)}`, fields);
  }

  /**
   * Logs a responder's error. The caller receives the error, and nothing is retried. `CallFailed` and `Reject` are
   * deliberate responses, so they have no stack trace. A 4xx status is the caller's mistake, which a healthy responder
   * does not warn about.
   */
  requestFailed(message: DeliveredMessage, reason: unknown): void {
    if (isAbort(message, reason)) return;
    this.observer?.failed(message, reason);
    const status = errorResponseOf(reason)?.status;
    const response = isErrorStatus(status) ? `status ${status}` : 'an error';
    const line = `${this.handler}: responded with ${response}: ${errorSummary(reason)}`;
    if (isErrorStatus(status) && status < 500) this.logger.debug(line, this.#fields(message));
    else if (reason instanceof CallFailed || reason instanceof Reject) this.logger.warn(line, this.#fields(message));
    else this.logger.error(line, { ...this.#fields(message), ...this.#stack(reason) });
  }

  #warnInContextOf(message: DeliveredMessage, line: string, fields: LogFields): void {
    if (this.observer === undefined) this.logger.warn(line, fields);
    else this.observer.inNewContext(message, () => this.logger.warn(line, fields));
  }

  #attemptFailed({ attempt }: DeliveredMessage, reason: unknown): string {
    return `${this.handler}: attempt ${attempt} failed: ${errorSummary(reason)}`;
  }

  get #noun(): string {
    return this.queue === undefined ? 'message' : 'job';
  }

  #fields(message: DeliveredMessage): LogFields {
    const { id, channel, partition, offset, delivery, tenant } = message;
    const { group, queue } = this;
    const kind = kindInHeaders(delivery.headers);
    const jobId = message.jobId ?? message.header(HEADER.jobId);
    return {
      messageId: printable(id),
      ...(queue !== undefined && { queue }),
      ...(kind !== '' && { kind: printable(kind) }),
      ...(tenant !== undefined && { tenant: printable(tenant) }),
      ...(jobId !== undefined && { jobId: printable(jobId) }),
      ...(group !== undefined && { group }),
      place: `${channel}/${partition}/${offset}`,
    };
  }

  #stack(reason: unknown): LogFields {
    const stack = reason === this.#lastTraced ? undefined : errorStack(reason);
    this.#lastTraced = reason;
    return stack === undefined ? {} : { stack };
  }
}

/** Whether the handler stopped only because its signal was aborted. */
function isAbort({ aborted }: DeliveredMessage, reason: unknown): boolean {
  if (aborted === undefined) return false;
  return reason === aborted || propertyOf(reason, 'name') === 'AbortError';
}
