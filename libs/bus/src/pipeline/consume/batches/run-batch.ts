import { Reject, RetryLater, TrunklineError } from '../../../core/errors/error.js';
import { shareAcrossCopies } from '../../../core/errors/shared-class.js';
import type { BatchHandler } from '../../../core/options/handler-options.js';
import { isHandlerTimeout } from '../../../core/options/timeouts.js';
import { InnerSignal } from '../../../core/messages/inner-signal.js';
import { DeliveredMessage, type Message, abortReason, isAborted, isCutShort } from '../../../core/messages/message.js';
import { caught, propertyOf } from '../../../core/errors/thrown-value.js';

/**
 * Thrown by a batch handler when only some messages failed. `failures` maps their indexes in the batch to their errors.
 * Each is treated as if its own handler had thrown that error, and the other messages are acknowledged. A key that is not
 * an index of the batch fails the entire batch, and so does an array that the handler has changed.
 *
 * Any other error fails the entire batch too. Before it dead-letters a message, that message runs once alone, unless it
 * has only one attempt.
 */
export class BatchFailed extends Error {
  /** On a tracked queue, `results` holds the results of the other jobs, at their indexes. */
  constructor(
    readonly failures: ReadonlyMap<number, unknown>,
    readonly results?: readonly unknown[],
  ) {
    super(`${failures.size} messages of a batch failed`);
    this.name = 'BatchFailed';
  }
}
shareAcrossCopies(BatchFailed, 'BatchFailed');

/** Dead-letters a whole batch whose handler has reported outcomes that cannot be matched to its messages. */
export class BatchMisuse extends Reject {}

/** A delivery that waits for the outcome of its batch. */
export interface BatchItem {
  readonly payload: unknown;
  readonly message: Message;
  /** The message that the consumer tracks. Undefined if an interceptor has passed on an object of its own. */
  readonly original: DeliveredMessage | undefined;
  readonly resolve: () => void;
  readonly reject: (reason: unknown) => void;
}

/** Calls the handler, and settles each delivery with its own outcome. Resolves with false if the handler threw. */
export async function runBatch(handler: BatchHandler<never>, batch: readonly BatchItem[]): Promise<boolean> {
  const messages = batch.map(({ message }) => message);
  for (const { original } of batch) if (original !== undefined) original.signals.batch = messages;
  let failures: ReadonlyMap<number, unknown> | undefined;
  try {
    const payloads = batch.map(({ payload }) => payload);
    await (handler as BatchHandler<unknown>)(payloads, messages);
  } catch (thrown) {
    InnerSignal.noticeInAll(messages);
    const error = caught(thrown);
    const reason = checkedFailure(error, batch.length);
    if (!(reason instanceof BatchFailed)) {
      failAll(batch, reason, reason === error && !(error instanceof BatchMisuse));
      return false;
    }
    ({ failures } = reason);
  }
  // If the handler noticed the aborted signal of one message, it may have stopped the whole batch early, so no message
  // is acknowledged. A handler that names a cancelled job as failed has shown that it tells the jobs apart.
  const isReported = (message: Message, index: number): boolean =>
    isCancelled(message) && failures?.has(index) === true;
  const isStopped = messages.some((message, index) => mayHaveNoticedAbort(message) && !isReported(message, index));
  const abortReasons = new Set(messages.filter(isAborted).map(abortReason));
  for (const [index, item] of batch.entries()) {
    const failure = failures?.get(index);
    if (abortReasons.has(failure) || abortReasons.has(propertyOf(failure, 'cause'))) interrupt(item);
    else if (failures?.has(index) === true) item.reject(failure);
    else if (isStopped) interrupt(item);
    else item.resolve();
  }
  return failures === undefined;
}

/** Settles a batch whose error names no index. `isFromHandler` is false if the bus found the handler's report invalid. */
function failAll(batch: readonly BatchItem[], reason: unknown, isFromHandler: boolean): void {
  // A postponement or a timeout concerns the whole batch, so neither an abort nor one bad message explains it.
  const concernsAll = reason instanceof RetryLater || isHandlerTimeout(reason);
  // Libraries replace an abort's reason with errors of their own, so any error may be the result of a noticed abort.
  const isStopped = !concernsAll && batch.some(({ message }) => mayHaveNoticedAbort(message));
  for (const item of batch) {
    if (isStopped && !isAborted(item.message)) interrupt(item);
    else {
      if (item.original !== undefined) item.original.sharesError = isFromHandler && !concernsAll && batch.length > 1;
      item.reject(reason);
    }
  }
}

/** Makes a message run again without using an attempt. */
function interrupt({ message, reject }: BatchItem): void {
  reject(isAborted(message) ? message.signal.reason : new RetryLater(0, 'a message of its batch was interrupted'));
}

function isCancelled(message: Message): boolean {
  return propertyOf(abortReason(message), 'code') === 'JOB_CANCELLED';
}

function mayHaveNoticedAbort(message: Message): boolean {
  // A cancelled run is always cut short, even if its handler never read the signal.
  if (!(message instanceof DeliveredMessage && isCancelled(message))) return isCutShort(message);
  return message.signals.mayHaveNoticed();
}

/**
 * Turns a `BatchFailed` with a key that is not an index of the batch into a failure of the whole batch. Otherwise the
 * messages that failed would be acknowledged.
 */
function checkedFailure(reason: unknown, size: number): unknown {
  if (!(reason instanceof BatchFailed)) return reason;
  const { failures } = reason;
  const isIndex = (key: number): boolean => Number.isInteger(key) && key >= 0 && key < size;
  if (typeof propertyOf(failures, 'get') === 'function' && Array.from(failures.keys()).every(isIndex)) return reason;
  const detail = `BatchFailed needs a Map whose keys are indexes from 0 to ${size - 1}, so the whole batch has failed`;
  return new TrunklineError('MISUSE', detail, { cause: reason });
}
