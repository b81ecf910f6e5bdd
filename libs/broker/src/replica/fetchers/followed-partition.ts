import { type Crc32c, epoch, backoffDelayMs } from '@trunkline/kernel';
import { clampedOffset } from '../clamped-offset.js';
import type { FollowerRole } from '../follower-role.js';
import type { Partition } from '../partition.js';
import type { FollowerFetchRequest } from './leader-session.js';

/** The leader's successful response for one partition. */
export interface PartitionData {
  readonly highWatermark: bigint;
  readonly logStartOffset: bigint;
  readonly divergingEpoch: { readonly epoch: number; readonly endOffset: bigint };
  readonly records: Uint8Array | null;
}

const INITIAL_BACKOFF_MS = 20;
/**
 * The share of the fetch limit for a partition that is catching up. Its large responses would delay the partitions that
 * producers wait for.
 */
const CATCH_UP_SHARE = 1 / 4;

/** A partition in a fetch loop, for one leader and one leader epoch. */
export class FollowedPartition {
  readonly key: string;
  /** The partition is not fetched before this time. */
  retryAtMs = 0;
  /** Its log is being truncated or its start moved, so it is not fetched. */
  isBusy = false;
  /**
   * The leader had more than one response holds, and the replica has not caught up since. In-sync partitions, and their
   * producers, must not wait for such large responses to arrive and be written.
   */
  isBehind = false;
  /** The last request. A response to any other, such as one of a previous role with another log end, is ignored. */
  lastRequest: FollowerFetchRequest | undefined;
  #failures = 0;
  #bytesMax = 0;
  #keepsUp = false;

  constructor(
    readonly partition: Partition,
    readonly role: FollowerRole,
  ) {
    this.key = `${partition.topicId} ${partition.index}`;
  }

  /** Whether to stop following, because the epoch or role has changed, or the log has failed or been deleted. */
  get isStopped(): boolean {
    return this.role.ended || this.partition.follower !== this.role || this.partition.ended !== undefined;
  }

  /** Whether all fetched records are known to be in the log's files, so that the response buffer is free. */
  get hasStoredAll(): boolean {
    const { log } = this.partition;
    return !this.isBusy && !this.isStopped && log.durableEnd >= log.endOffset;
  }

  nextRequest(fetchBytesMax: number): FollowerFetchRequest {
    const partitionMaxBytes = this.#keepsUp ? fetchBytesMax : Math.ceil(fetchBytesMax * CATCH_UP_SHARE);
    this.#bytesMax = partitionMaxBytes;
    const { fetchOffset, lastFetchedEpoch, logStartOffset, awaitedAbove } = this.role.position;
    this.lastRequest = {
      topicId: this.partition.topicId,
      partition: this.partition.index,
      currentLeaderEpoch: this.role.leaderEpoch,
      fetchOffset,
      lastFetchedEpoch,
      logStartOffset,
      partitionMaxBytes,
      ...(awaitedAbove === undefined ? {} : { highWatermark: awaitedAbove }),
    };
    return this.lastRequest;
  }

  /** Applies a response. Returns a promise if the log must first be truncated or its start moved. */
  take(
    { highWatermark, logStartOffset, divergingEpoch, records }: PartitionData,
    crc32c: Crc32c,
  ): void | Promise<void> {
    const { epoch: divergentEpoch, endOffset } = divergingEpoch;
    if (divergentEpoch >= 0)
      return this.role.diverged({ epoch: epoch(divergentEpoch), endOffset: clampedOffset(endOffset) });
    const response = {
      highWatermark: clampedOffset(highWatermark),
      logStartOffset: clampedOffset(logStartOffset),
    };
    return this.role.take(records === null ? [] : [records], response, crc32c);
  }

  /** Records a successful response with `bytes` of records. */
  succeeded(bytes: number): void {
    this.#failures = 0;
    const { lag } = this.role;
    if (bytes > 0) this.#keepsUp = lag === 0; // An idle partition keeps its limit, so that the session need not resend it.
    this.isBehind = lag > 0 && (this.isBehind || 2 * bytes >= this.#bytesMax);
  }

  /** Backs off exponentially. Returns whether this is the first failure in a row. */
  failed(nowMs: number, backoffMsMax: number): boolean {
    this.#failures += 1;
    this.retryAtMs = nowMs + backoffDelayMs({ initialMs: INITIAL_BACKOFF_MS, maxMs: backoffMsMax }, this.#failures);
    this.#keepsUp = false;
    return this.#failures === 1;
  }
}
