import type { Delivery } from '../engine.js';
import type { HandlerKind } from '../interceptor.js';
import type { Message } from '../messages/message.js';

/** Why a message runs again although no attempt failed. It is `crashed` on engines that only count crashes. */
export type RepeatReason = NonNullable<Delivery['repeatReason']> | 'crashed';

/** Identifies the handler of a message. */
export interface HandledBy {
  readonly kind: HandlerKind;
  /** The contract's name. */
  readonly channel: string;
  /** The full name of the group. Absent for a broadcast handler. */
  readonly group?: string | undefined;
  /**
   * @internal The kind of job or event that the handler is declared for. Absent if the handler has no kind, and until
   * the message has been routed to a handler.
   */
  readonly kindName?: string | undefined;
}

/** One attempt of a worker, subscriber or schedule at a message. */
export interface ObservedRun {
  readonly payload: unknown;
  readonly message: Message;
  /** Undefined unless it is a job of a tracked queue. */
  readonly jobId: string | undefined;
}

/** What is known of a message before it is decoded. */
export type ObservedMessage = Pick<Message, 'id' | 'rootId' | 'causeId' | 'key' | 'attempt' | 'headers' | 'header'>;

/**
 * Observes the runs, failures, batches, retries, dead letters and late replies of this process. Except for `batch`, the
 * bus does not wait for its methods, and only logs their errors.
 */
export interface BusObserver {
  /**
   * Creates the async context of one delivery of an event, job or call, and must call `run` in it before returning. The
   * context covers decoding, the handler, `messageFailed` and the bus's log lines. A batch handler gets one more context,
   * without a `message`. It is not a count of runs: the bus also calls it for a message that it skips, or logs as hung.
   */
  runInContext?(by: HandledBy, message: ObservedMessage | undefined, run: () => void): void;
  /**
   * An attempt at an event, job or call has failed: it threw, exceeded `timeoutMs`, or had an invalid payload. Called once
   * for the attempt, in the message's context. A cancellation and a `RetryLater` without a `cause` are not failures.
   */
  messageFailed?(by: HandledBy, message: Message, reason: unknown): void;
  /** The handler is about to run. Either `completed` or `failed` follows, with the same `run` object. */
  started?(by: HandledBy, run: ObservedRun): void;
  /** The handler has succeeded. The engine stores that afterwards. `result` is set if the queue has a `result` codec. */
  completed?(by: HandledBy, run: ObservedRun, result: unknown): void;
  /** The attempt has thrown, timed out or been cancelled, whether or not another one follows. */
  failed?(by: HandledBy, run: ObservedRun, reason: unknown): void;
  /** A batch handler is about to run. The observer must call `run` once and settle as it does. */
  batch(by: HandledBy, messages: readonly Message[], run: () => Promise<void>): Promise<void>;
  /** The message will be redelivered after `delayMs`. */
  retried(by: HandledBy, delivery: Delivery, reason: unknown, delayMs: number): void;
  /** The message is about to run again, because an earlier run ended without an outcome. */
  repeated?(by: HandledBy, delivery: Delivery, reason: RepeatReason): void;
  /** The message's dead letter was written. */
  deadLettered(by: HandledBy, delivery: Delivery, reason: unknown): void;
  /** A reply arrived after its request had ended. */
  lateReply(frame: Delivery): void;
}
