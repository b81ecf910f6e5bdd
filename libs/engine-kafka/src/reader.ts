import {
  type AssignedPartition,
  type HistoryWatch,
  type PartitionDispatcher,
  type PendingRetry,
  type Progress,
  type SubscriptionOptions,
  copyDelivery,
  movedPosition,
} from '@trunkline/bus/engine';
import {
  type Cluster,
  FetchError,
  type FetchSink,
  type FetchedPartition,
  Fetcher,
  type KafkaError,
  type TopicPartition,
  nameOfPartition,
} from '@trunkline/kafka-client';
import { type Timer, asError, joinConditions, soon } from '@trunkline/kernel';
import { deliveryOf } from './delivery.js';
import { excerptOf, withoutLargeBuffer } from './excerpt.js';
import type { KafkaSettings } from './options.js';
import { StableOffsetWatch } from './stable-offset-watch.js';

/** How long after the fetch's maximum wait a broker may respond before it counts as unreachable. */
const FETCH_GRACE_MS = 3_000;
/** The retry interval for a partition that cannot be read. */
const RETRY_MS = 500;
/** The size of a fetch for each partition, unless the process's budget is small. */
const MAX_READ_BYTES = 1_048_576;

/** A history read of at most this many offsets is a lookup. */
const LOOKUP_OFFSETS_MAX = 256;
/**
 * A lookup's last fetch returns records past the end of its range, so its fetches are kept small. A broker returns at
 * least one batch anyway.
 */
const LOOKUP_BYTES_PER_OFFSET = 512;
const LOOKUP_CONNECTION = 'lookups';

/** Where to resume when the position is past the end of the log. */
export type ResetPolicy = 'start' | 'end';

/**
 * Called when a partition is read from an earlier offset again, because its log was truncated or its topic re-created.
 * `resetTo` is set if the position was past the end of the log, so that the reset policy chose the offset.
 */
export type Rewound = (partition: TopicPartition, isRecreated: boolean, resetTo: number | undefined) => void;

interface HistoryRange {
  readonly partition: TopicPartition;
  readonly from: number;
  readonly until: number;
}

interface ReadState extends TopicPartition {
  assigned: AssignedPartition;
  /** The next offset to offer. */
  nextOffset: number;
  /**
   * Fetched records, still encoded, for which the dispatcher had no space. While they are set, fetching is paused. It
   * continues at the offset after them.
   */
  unread?: FetchedPartition | undefined;
  /** How often the log has lost records that were read. See `Delivery.epoch`. */
  losses?: number;
  /** Why the partition cannot be read. */
  lastError: string | undefined;
  retry: Timer | undefined;
  stableOffset?: StableOffsetWatch;
  /** For a history read with `catchUp`: the earliest offset at which it may end. */
  catchUpFrom?: number;
  /** Set once the partition is no longer fetched. */
  isStopped?: boolean;
}

/** Fetches partitions for a dispatcher, with backpressure. */
export class PartitionReader {
  readonly #states = new Map<string, ReadState>();
  /** Cached by topic and partition, because a newly built string must be hashed again for every lookup. */
  readonly #names = new Map<string, string[]>();
  /** The last leader epochs of partitions that are no longer fetched, for their final commits. */
  readonly #finalEpochs = new Map<string, number>();
  readonly #fetcher: Fetcher;

  constructor(
    private readonly cluster: Cluster,
    private readonly dispatcher: PartitionDispatcher,
    settings: KafkaSettings,
    private readonly reset: ResetPolicy,
    private readonly rewound: Rewound,
    private readonly history?: HistoryWatch,
    offsetCount = Infinity,
    private readonly missed?: SubscriptionOptions['missed'],
    private readonly readBytes = Infinity,
  ) {
    const sink: FetchSink = {
      records: (fetched) => this.#onRecords(fetched),
      failed: (topic, partition, error) => this.#failed(nameOfPartition({ topic, partition }), error),
    };
    // A lookup reads records that exist, so the broker never holds its fetch, and lookups can share a connection.
    const isLookup = offsetCount <= LOOKUP_OFFSETS_MAX;
    // The reader handles resets itself: it skips deleted messages, but never messages that still exist.
    this.#fetcher = new Fetcher(
      cluster,
      {
        reset: 'none',
        requestTimeoutMs: FETCH_GRACE_MS,
        isolationLevel: 'read_committed',
        ...(isLookup
          ? { maxWaitMs: 0, partitionMaxBytes: Math.max(1, offsetCount) * LOOKUP_BYTES_PER_OFFSET }
          : {
              maxWaitMs: settings.fetchWaitMs,
              push: settings.push,
              partitionMaxBytes: Math.min(readBytes, MAX_READ_BYTES),
            }),
      },
      sink,
      isLookup ? LOOKUP_CONNECTION : undefined,
    );
  }

  /** Partitions being read, as `topic/partition`. */
  get names(): readonly string[] {
    return [...this.#states.keys()];
  }

  /** Why a partition cannot be read at the moment, if any cannot. */
  get lastError(): string | undefined {
    for (const state of this.#states.values()) {
      // An idle partition has no records that would clear its error.
      if (state.lastError && this.#fetcher.hasResponse(state.topic, state.partition)) state.lastError = undefined;
    }
    const errors = Array.from(this.#states.values(), ({ lastError }) => lastError);
    return joinConditions(joinConditions(errors), this.#fetcher.failure?.message, this.#blockedError());
  }

  has(partition: TopicPartition): boolean {
    return this.#states.has(nameOfPartition(partition));
  }

  /**
   * Starts reading a partition at `offset`. `known` is the previous owner's progress. `leaderEpoch` is an epoch in
   * which the log had every record that `offset` and `known` refer to.
   */
  add(partition: TopicPartition, offset: number, leaderEpoch = -1, known?: Progress): void {
    const { topic, partition: index } = partition;
    const assigned = this.dispatcher.assign(topic, index, offset, known);
    const state = { topic, partition: index, assigned, nextOffset: offset, lastError: undefined, retry: undefined };
    this.#states.set(nameOfPartition(partition), state);
    this.#fetcher.add(topic, index, offset, leaderEpoch);
    if (known !== undefined) this.#fetcher.validateUntil(topic, index, endOf(known));
  }

  /** A leader epoch in which the log had everything that the partition's position and progress refer to, or -1. */
  leaderEpochOf({ topic, partition }: TopicPartition): number {
    return this.#fetcher.positionEpoch(topic, partition) ?? this.#finalEpochs.get(this.#nameOf(topic, partition)) ?? -1;
  }

  /** Reads each range once, and reports the progress to `history`. For `catchUp`, see `HistoryMode`. */
  addHistory(ranges: readonly HistoryRange[], catchUp: boolean): void {
    for (const { partition, from, until } of ranges) {
      this.history?.expect(partition.topic, partition.partition, catchUp ? Infinity : until);
      this.add(partition, from);
      if (catchUp) this.#states.get(nameOfPartition(partition))!.catchUpFrom = until;
    }
    this.history?.begin();
  }

  /** The assigned partitions, by `topic/partition`. */
  *assigned(): Iterable<readonly [name: string, assigned: AssignedPartition]> {
    for (const [name, { assigned }] of this.#states) yield [name, assigned];
  }

  /** Returns undefined if the partition is not assigned. */
  assignedOf(partition: TopicPartition): AssignedPartition | undefined {
    return this.#states.get(nameOfPartition(partition))?.assigned;
  }

  /**
   * Waits up to `deadlineMs` for the handlers of a partition, and then reads it again from the message to retry.
   * Resolves with false if the partition was released meanwhile.
   */
  async reread(partition: TopicPartition, retry: PendingRetry, deadlineMs: number): Promise<boolean> {
    const { topic, partition: index } = partition;
    const state = this.#states.get(nameOfPartition(partition));
    if (state === undefined) return false;
    const { assigned } = state;
    await assigned.release(deadlineMs);
    const isRead = this.#states.get(nameOfPartition(partition)) === state && !state.isStopped;
    if (!isRead) return false;
    state.assigned.revoke();
    state.assigned = this.dispatcher.assign(topic, index, retry.offset, { finished: [], retries: [retry] });
    this.#seek(state, retry.offset, this.leaderEpochOf(state));
    this.#fetcher.resume(topic, index);
    return true;
  }

  /** Drops partitions immediately, because they have a new owner. Late results are ignored. */
  revoke(partitions: readonly TopicPartition[]): void {
    for (const partition of partitions) {
      const state = this.#states.get(nameOfPartition(partition));
      if (state === undefined) continue;
      this.#stop(state);
      state.assigned.revoke();
      this.#states.delete(nameOfPartition(partition));
    }
  }

  /** Call when the dispatcher's buffer for a partition is full. */
  full({ channel, partition }: AssignedPartition): void {
    if (this.#fetcher.position(channel, partition) !== undefined) this.#fetcher.pause(channel, partition);
  }

  /** Call when the dispatcher's buffer for a partition has space again. */
  ready({ channel, partition }: AssignedPartition): void {
    const state = this.#states.get(this.#nameOf(channel, partition));
    if (state !== undefined) this.#resume(state);
  }

  stop(): void {
    for (const state of this.#states.values()) {
      state.retry?.cancel();
      state.isStopped = true;
    }
    this.#fetcher.stop();
  }

  #resume(state: ReadState): void {
    const { topic, partition, unread } = state;
    if (this.#fetcher.position(topic, partition) === undefined) return;
    if (unread === undefined) return this.#fetcher.resume(topic, partition);
    // This may run inside the dispatcher's `ready` callback, which must not call back into the dispatcher. The unread
    // records are therefore offered after the callback has returned.
    soon(() => {
      if (state.isStopped === true) return;
      if (state.unread === unread) {
        state.unread = undefined;
        this.#offer(state, unread);
      }
      if (!state.assigned.full && state.retry === undefined) this.#resume(state);
    });
  }

  #blockedError(): string | undefined {
    const nowMs = this.cluster.ports.clock.monotonicMs();
    const errors = [...this.#states].map(([name, state]) => {
      // The watermarks of a partition that is not being fetched are out of date.
      const marks = state.assigned.full ? undefined : this.#fetcher.watermarks(state.topic, state.partition);
      return (state.stableOffset ??= new StableOffsetWatch()).check(name, marks, nowMs);
    });
    return errors.find((error) => error !== undefined);
  }

  #stop(state: ReadState): void {
    state.isStopped = true;
    state.retry?.cancel();
    this.#finalEpochs.set(nameOfPartition(state), this.leaderEpochOf(state));
    this.#fetcher.remove(state.topic, state.partition);
  }

  #seek(state: ReadState, offset: number, leaderEpoch = -1): void {
    state.nextOffset = offset;
    state.unread = undefined;
    this.#fetcher.seek(state.topic, state.partition, offset, leaderEpoch);
    const { position, progress } = state.assigned;
    this.#fetcher.validateUntil(state.topic, state.partition, Math.max(position, endOf(progress)));
  }

  #nameOf(topic: string, partition: number): string {
    let names = this.#names.get(topic);
    if (names === undefined) this.#names.set(topic, (names = []));
    return (names[partition] ??= nameOfPartition({ topic, partition }));
  }

  #onRecords(fetched: FetchedPartition): void {
    const { topic, partition, sizeBytes } = fetched;
    const state = this.#states.get(this.#nameOf(topic, partition));
    if (state === undefined) return;
    // The fetched bytes count as drained immediately, because the dispatcher limits buffered messages by count and
    // size, and pauses the partition itself.
    this.#fetcher.drained(topic, partition, sizeBytes);
    this.#offer(state, fetched);
  }

  #offer(state: ReadState, fetched: FetchedPartition): void {
    const { topic, partition, batches, nextOffset, highWatermark, lastStableOffset } = fetched;
    const { assigned } = state;
    const end = this.history === undefined ? Infinity : (this.history.endOf(topic, partition) ?? 0);
    // An earlier owner may have started the requests that existed when the partition was first read.
    const inheritedEnd = this.dispatcher.isRequests
      ? (this.#fetcher.firstHighWatermark(topic, partition) ?? Infinity)
      : 0;
    try {
      for (const batch of batches) {
        const records = withoutLargeBuffer(batch, state.nextOffset, this.readBytes).reader();
        // Messages of a batch that exceeds `readBytes` are copied. Otherwise a running message in every partition could
        // each keep such a batch in memory.
        const copies = batch.recordBytes().byteLength > this.readBytes;
        for (let record = records.next(); record !== undefined; record = records.next()) {
          if (record.offset >= end) break;
          if (assigned.full && assigned.spareBytes!() <= 0) return this.#keepUnread(state, fetched, record.offset);
          const delivery = deliveryOf(record);
          if (state.losses !== undefined) delivery.epoch = state.losses;
          if (record.offset < inheritedEnd) delivery.isInherited = true;
          assigned.offer(copies ? copyDelivery(delivery) : delivery);
          state.nextOffset = record.offset + 1;
        }
      }
      state.nextOffset = nextOffset;
      state.lastError = undefined;
      const isCaughtUp = nextOffset >= Math.max(state.catchUpFrom ?? Infinity, lastStableOffset);
      if (nextOffset >= end || isCaughtUp) this.#fetcher.remove(topic, partition);
      assigned.advance(Math.min(nextOffset, end));
      if (nextOffset >= highWatermark) assigned.reachedEnd?.();
      if (isCaughtUp) this.history?.reachedEnd(assigned, nextOffset);
    } catch (reason) {
      this.#retryLater(state, asError(reason).message);
    }
  }

  /**
   * Pauses a partition whose buffer is full, and keeps about one fetch's worth of its records from `offset` on. The
   * later records, including those in flight, are fetched again.
   */
  #keepUnread(state: ReadState, fetched: FetchedPartition, offset: number): void {
    const unread = excerptOf(fetched, offset, Math.min(this.readBytes, MAX_READ_BYTES));
    this.#seek(state, unread.nextOffset, this.leaderEpochOf(state));
    this.#fetcher.pause(state.topic, state.partition);
    state.nextOffset = offset;
    state.unread = unread;
    state.lastError = undefined;
  }

  #failed(name: string, error: KafkaError): void {
    const state = this.#states.get(name);
    if (state === undefined) return;
    const found = this.#targetOf(error);
    const isTruncated = error.code === 'LOG_TRUNCATED';
    // A leader that does not know the epoch can only check that the position is within its log.
    if (isTruncated && found === undefined) return this.#seek(state, state.nextOffset);
    if (found === undefined) return this.#retryLater(state, error.message);
    if (isTruncated) return this.#truncate(state, found);
    const target = resumeOffset(found, state.nextOffset, state.assigned.position);
    if (error.code === 'OFFSET_OUT_OF_RANGE' && target > state.nextOffset) return this.#skipDeleted(state, target);
    const isRecreated = error.code === 'UNKNOWN_TOPIC_ID';
    const isRewound = isRecreated || target < state.assigned.position;
    const resetTo = isRewound && error.code === 'OFFSET_OUT_OF_RANGE' ? target : undefined;
    if (resetTo !== undefined && this.missed !== undefined) this.#logReset(state, resetTo);
    if (!isRecreated) state.losses = (state.losses ?? 0) + 1;
    this.#restart(state, target);
    if (isRewound) this.rewound({ topic: state.topic, partition: state.partition }, isRecreated, resetTo);
  }

  /**
   * Handles a log that was truncated at `end`. The progress from there on is dropped, because new messages take those
   * offsets.
   */
  #truncate(state: ReadState, end: number): void {
    const { position, progress } = movedPosition(state.assigned, end, false);
    this.cluster.ports.logger.warn(
      `${nameOfPartition(state)} has lost its messages from offset ${end} on, as after an unclean election or a ` +
        `recovery; continuing at offset ${position}`,
    );
    state.losses = (state.losses ?? 0) + 1;
    this.#restart(state, position, this.leaderEpochOf(state), progress);
    this.rewound({ topic: state.topic, partition: state.partition }, false, undefined);
  }

  #restart(state: ReadState, offset: number, leaderEpoch?: number, known?: Progress): void {
    const { topic, partition } = state;
    state.assigned.revoke();
    state.assigned = this.dispatcher.assign(topic, partition, offset, known);
    this.#seek(state, offset, leaderEpoch);
    this.#fetcher.resume(topic, partition); // The discarded buffer may have been full.
    if (offset >= (state.catchUpFrom ?? Infinity)) this.history?.reachedEnd(state.assigned, offset);
    this.history?.moved(topic, partition, offset);
  }

  #logReset(state: ReadState, offset: number): void {
    this.cluster.ports.logger.warn(
      `the position ${state.assigned.position} in ${nameOfPartition(state)} is past the end of the log, as after a restore ` +
        `from a backup; continuing at offset ${offset}, so messages may be ${this.reset === 'start' ? 'redelivered' : 'missed'}`,
    );
  }

  /**
   * Continues at the start of the log, after unread messages were deleted. Those that had already been fetched still
   * run.
   */
  #skipDeleted(state: ReadState, logStart: number): void {
    const { topic, partition, assigned, nextOffset: from } = state;
    this.missed?.({ channel: topic, partition, from, until: logStart, finished: assigned.progress.finished });
    this.#seek(state, logStart);
    assigned.advance(logStart);
    if (logStart >= (state.catchUpFrom ?? Infinity)) this.history?.reachedEnd(assigned, logStart);
  }

  /**
   * Returns the offset at which the log is readable again. Below the log start, that is the log start. Past the log
   * end, the truncation point is unknown and `reset` decides. A re-created topic is read from its start.
   */
  #targetOf(error: KafkaError): number | undefined {
    if (!(error instanceof FetchError)) return undefined;
    const { code, position, logStartOffset, logEndOffset, divergentOffset, nextOffset } = error;
    if (code === 'LOG_TRUNCATED') return divergentOffset;
    if (code === 'UNKNOWN_TOPIC_ID') return nextOffset;
    if (code !== 'OFFSET_OUT_OF_RANGE' || logStartOffset === undefined || logEndOffset === undefined) return undefined;
    return position < logStartOffset || this.reset === 'start' ? logStartOffset : logEndOffset;
  }

  /** Retries a partition that cannot be read, indefinitely. Its messages are never skipped. */
  #retryLater(state: ReadState, reason: string): void {
    const { topic, partition, nextOffset } = state;
    if (state.lastError === undefined) {
      this.cluster.ports.logger.warn(`cannot read ${nameOfPartition(state)}; retrying`, { reason: reason });
    }
    state.lastError = reason;
    state.retry?.cancel();
    this.#seek(state, nextOffset, this.leaderEpochOf(state));
    this.#fetcher.pause(topic, partition);
    state.retry = this.cluster.after(RETRY_MS, () => {
      state.retry = undefined;
      this.#resume(state);
    });
  }
}

/**
 * Chooses where to resume a log that is readable from `found`, after fetching up to `nextOffset`. If the log was
 * truncated, unfinished messages before the truncation point are redelivered.
 */
export function resumeOffset(found: number, nextOffset: number, position: number): number {
  return found < nextOffset ? Math.min(found, position) : found;
}

/** The offset after the last one that `progress` refers to, or 0. */
function endOf({ finished, retries, summary }: Progress): number {
  return Math.max(finished.at(-1)?.until ?? 0, (retries.at(-1)?.offset ?? -1) + 1, summary?.until ?? 0);
}
