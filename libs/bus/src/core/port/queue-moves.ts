import type { PartitionRange } from './channels.js';
import type { OutgoingMessage } from './messages.js';

/**
 * The start of a high-priority job's dedupe id in the job store, so that each priority has its own windows. No queue's
 * name starts with it.
 */
export const HIGH_DEDUPE_PREFIX = ' ';

/**
 * How far a plain channel is on its way into the job store.
 *
 * - `log`: it is plain, or does not exist.
 * - `held`: it is plain, and a process has asked the others to stop sending and to let it drain.
 * - `importing`: it belongs to the store, but the jobs of its state log may not all be there yet.
 * - `stored`: it is a queue of the store.
 */
export type MoveStage = 'log' | 'held' | 'importing' | 'stored';

/**
 * What a server provides to move a queue from the log-based store into the job store. The bus runs the move, and only the
 * bus obeys `held` and `importing`: the server accepts records and requests at every stage.
 */
export interface QueueMoves {
  /** Whether this process may put queues in the store. Otherwise it only follows the processes that do. */
  readonly takesQueues: boolean;
  /** Never answered from a cache. The calls of one tick share a request. */
  stageOf(channel: string): Promise<MoveStage>;
  /**
   * Describes the connected processes that cannot follow a move: those of earlier releases, and those that connected
   * before the server had a job store. It rejects if part of the server cannot be asked.
   */
  earlierClients(): Promise<readonly string[]>;
  /** @internal The error message of the latest `earlierClients`, if it has rejected. */
  readonly checkError?: string | undefined;
  /** What must happen before the server has room for the copies of a queue's jobs; undefined if it has. */
  obstacle?(channel: string): Promise<string | undefined>;
  /** Rejects if the server is too full for the queue's jobs now. An engine needs it if `publish` waits for space. */
  checkSpace?(channel: string): Promise<void>;
  /**
   * Makes the stage `held` for `ms`, or extends that. Resolves with false if another holder has it, or if it is beyond
   * that stage. The server may forget a hold early, and `take` then fails.
   */
  hold(channel: string, holder: string, ms: number): Promise<boolean>;
  release(channel: string, holder: string): Promise<void>;
  /**
   * Makes the stage `importing`, durably and for good. Resolves with false, and changes nothing, unless the holder still
   * has its hold, and the group `<channel>.workers` has no member and no unfinished message in the channel. The records
   * that this group has finished never become jobs, and every later record does, in all partitions. The dedupe windows
   * of all partitions, and of `<channel>.high`, continue in partition 0.
   */
  take(channel: string, holder: string): Promise<boolean>;
  /** Makes the stage `stored` if it is `importing`. Any process that may send to the queue or work on it can call this. */
  finish(channel: string): Promise<void>;
  /**
   * With `nativeDelay`: up to `count` of the messages that the engine delays for a channel, the earliest first within each
   * key. Once a channel belongs to the store, the engine no longer delivers these, and only `remove` deletes them.
   */
  delayed?(channel: string, count: number): Promise<DelayedMessages>;
  /**
   * With `nativeDelay`: whether any of these queues of the store has moved there, has `delayed` messages or has a channel
   * `<queue>.high`. While none has, the workers do not check each queue.
   */
  hasLeftovers?(queues: readonly string[]): Promise<boolean>;
  /** Without `nativeDelay`: the offsets of a delay log that its group has not finished. A partition may have several ranges. */
  unfinished?(log: string, group: string): Promise<readonly PartitionRange[]>;
  /** Deletes the state log and snapshots of a queue that has moved, unless they were written in the last `quietMs`. */
  discardState?(channel: string, quietMs: number): Promise<void>;
}

export interface DelayedMessages {
  /** Each has its `notBeforeMs`. */
  readonly messages: readonly OutgoingMessage[];
  remove(): Promise<void>;
}
