import type { PartitionRange } from './channels.js';
import type { OutgoingMessage } from './messages.js';

/**
 * The prefix of a high-priority job's dedupe id in the job store, so that jobs of different priorities never count as
 * duplicates of each other. A dedupe id otherwise starts with its queue's name, which cannot start with a space.
 */
export const HIGH_DEDUPE_PREFIX = ' ';

/**
 * The stage of a queue's move from a plain channel into the job store.
 *
 * - `log`: the channel is plain, or does not exist.
 * - `held`: the channel is plain, and one process has asked the others to stop sending so that it can drain.
 * - `importing`: the channel belongs to the store, but the jobs in the old queue's state log may not all be copied yet.
 * - `stored`: the channel is a queue of the store.
 */
export type MoveStage = 'log' | 'held' | 'importing' | 'stored';

/**
 * What a server provides to move a queue from the log-based store into the job store. The bus runs the move. The server
 * only stores the {@link MoveStage}, and accepts records and requests at every stage, so the bus itself must wait while
 * the stage is `held` or `importing`.
 */
export interface QueueMoves {
  /**
   * Whether this process may put queues in the store. If false, it uses the store only for queues that other processes
   * have put there.
   */
  readonly takesQueues: boolean;
  /**
   * Reads how far a queue's move to the job store has come, from the server and never from a cache.
   * Calls in the same event-loop tick share one request.
   */
  stageOf(channel: string): Promise<MoveStage>;
  /**
   * Checks whether the server has space for the copies of a queue's jobs that a move creates. Resolves with undefined
   * if it has, and otherwise with a description of what must happen first.
   */
  obstacle?(channel: string): Promise<string | undefined>;
  /**
   * Rejects if the server is currently too full to take the queue's jobs. An engine must provide this if its `publish`
   * waits for space instead of rejecting.
   */
  checkSpace?(channel: string): Promise<void>;
  /**
   * Sets the channel's stage to `held` for `ms`, or extends the holder's existing hold. Resolves with false if another
   * holder holds the channel, or if the move is already past that stage. The server may forget a hold early, and `take`
   * then fails.
   */
  hold(channel: string, holder: string, ms: number): Promise<boolean>;
  release(channel: string, holder: string): Promise<void>;
  /**
   * Sets the channel's stage to `importing`, durably and permanently. Resolves with false, and changes nothing, unless
   * the holder still has its hold, and the group `<channel>.workers` has no member and no unfinished message in the
   * channel. The records that this group has finished never become jobs, and every later record does, in all
   * partitions. The dedupe windows of all partitions, and of `<channel>.high`, continue in partition 0.
   *
   * If that group does not exist, the channel is taken with its backlog: all its records become jobs.
   */
  take(channel: string, holder: string): Promise<boolean>;
  /**
   * Completes a move: changes the channel's stage from `importing` to `stored`. Any process that may send to the queue
   * or work on it can call this.
   */
  finish(channel: string): Promise<void>;
  /**
   * For an engine with `nativeDelay`: reads up to `count` of the messages that the engine is delaying for a channel,
   * the earliest first within each key. Once the channel belongs to the job store, the engine no longer delivers these
   * messages, and only `DelayedMessages.remove` deletes them.
   */
  delayed?(channel: string, count: number): Promise<DelayedMessages>;
  /**
   * For an engine with `nativeDelay`: whether any of these job-store queues may still have jobs from before its move.
   * That is so if a queue was moved, has `delayed` messages, or has a channel `<queue>.high`. While the result is
   * false, workers skip the more expensive check of each queue.
   */
  hasLeftovers?(queues: readonly string[]): Promise<boolean>;
  /**
   * For an engine without `nativeDelay`: the offsets that `group` has not finished in `log`, a channel in which the bus
   * keeps delayed jobs. A partition may have several ranges.
   */
  unfinished?(log: string, group: string): Promise<readonly PartitionRange[]>;
  /**
   * Deletes the channels in which a queue kept its job states and their snapshots before it moved into the job store,
   * unless they were written in the last `quietMs`.
   */
  discardState?(channel: string, quietMs: number): Promise<void>;
}

export interface DelayedMessages {
  /** The delayed messages, each with its due time in `notBeforeMs`. */
  readonly messages: readonly OutgoingMessage[];
  remove(): Promise<void>;
}
