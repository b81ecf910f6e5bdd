import type { Message } from '../messages/message.js';

/** Limits how often a handler runs. */
export interface RateLimit {
  /** The maximum number of messages in any window of `perMs`: 1 to 100,000. */
  readonly count: number;
  /** The length of the window, up to one day. */
  readonly perMs: number;
  /**
   * Applies the limit separately to each returned string, such as `({ key }) => key ?? ''`.
   * Under `limit`, each also has its own holds. Default: one limit for all.
   */
  readonly by?: (message: Message) => string;
  /**
   * Shares the limit among all processes. Engines without `rates` reject the handler with `UNSUPPORTED`. Messages
   * wait while the engine is unreachable. Default: false; each process has its own limit.
   */
  readonly global?: boolean;
}
