import type { Delivery } from './engine.js';
import type { HandlerKind } from './interceptor.js';
import type { Message } from './message.js';

/** Why a message runs again although no attempt failed. It is `crashed` on engines that only count crashes. */
export type RepeatReason = NonNullable<Delivery['repeatReason']> | 'crashed';

/** Identifies the handler of a message. */
export interface HandledBy {
  readonly kind: HandlerKind;
  /** The contract's name. */
  readonly channel: string;
  /** The full name of the group. Absent for a broadcast handler. */
  readonly group?: string | undefined;
}

/**
 * Observes what interceptors cannot see: batches, retries, dead letters and late replies. The Nest integration uses one
 * for tracing. Its methods must return quickly and must not throw.
 */
export interface BusObserver {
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
