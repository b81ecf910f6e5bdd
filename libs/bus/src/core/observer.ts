import type { Delivery } from './engine.js';
import type { HandlerKind } from './interceptor.js';
import type { Message } from './message.js';

/** Whose message it is. */
export interface HandledBy {
  readonly kind: HandlerKind;
  /** The contract's name. */
  readonly channel: string;
  /** The full name of the group; missing for broadcast. */
  readonly group?: string | undefined;
}

/**
 * Told of what interceptors do not see: batches, and what becomes of messages behind their handlers. One for traces is in
 * `@trunkline/nest`. Its methods must return soon and must not throw.
 */
export interface BusObserver {
  /** A handler of batches is about to run. Calls `run` once, and settles as it does. */
  batch(by: HandledBy, messages: readonly Message[], run: () => Promise<void>): Promise<void>;
  /** The message comes again after `delayMs`. */
  retried(by: HandledBy, delivery: Delivery, reason: unknown, delayMs: number): void;
  /** Its dead letter is written. */
  deadLettered(by: HandledBy, delivery: Delivery, reason: unknown): void;
  /** A reply whose caller had given up. */
  lateReply(frame: Delivery): void;
}
