import { type Crc32c, epoch, backoffDelayMs } from '@trunkline/kernel';
import { clampedOffset } from '../clamped-offset.js';
import type { FollowerRole } from '../follower-role.js';
import type { Partition } from '../partition.js';
import type { FollowerWish } from './leader-session.js';

/** The leader's successful response for one partition. */
export interface PartitionData {
  readonly highWatermark: bigint;
  readonly logStartOffset: bigint;
  readonly divergingEpoch: { readonly epoch: number; readonly endOffset: bigint };
  readonly records: Uint8Array | null;
}

const REST_MS_MIN = 20;
/**
 * The share of the fetch limit for a partition that is catching up. Its large responses would delay the partitions that
 * producers wait for.
 */
const CATCH_UP_SHARE = 1 / 4;

/** A partition in a fetch loop, for one leader and one leader epoch. */
export class FollowedPartition {
  readonly key: string;
  /** The partition is not fetched before this time. */
  restUntilMs = 0;
  /** Its log is being truncated or its start moved, so it is not fetched. */
  isBusy = false;
  /**
   * The leader had more than one response holds, and the replica has not caught up since. In-sync partitions, and their
   * producers, must not wait for such large responses to arrive and be written.
   */
  isBehind = false;
  /** The last request. A response to any other, such as one of a previous role with another log end, is ignored. */
  asked: FollowerWish | undefined;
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
  get isOver(): boolean {
    return this.role.ended || this.partition.follower !== this.role || this.partition.ended !== undefined;
  }

  /** Whether all fetched records are known to be in the log's files, so that the response buffer is free. */
  get hasStoredAll(): boolean {
    const { log } = this.partition;
    return !this.isBusy && !this.isOver && log.durableEnd >= log.endOffset;
  }

  wish(fetchBytesMax: number): FollowerWish {
    const partitionMaxBytes = this.#keepsUp ? fetchBytesMax : Math.ceil(fetchBytesMax * CATCH_UP_SHARE);
    this.#bytesMax = partitionMaxBytes;
    const { fetchOffset, lastFetchedEpoch, logStartOffset, awaitedAbove } = this.role.position;
    this.asked = {
      topicId: this.partition.topicId,
      partition: this.partition.index,
      currentLeaderEpoch: this.role.leaderEpoch,
      fetchOffset,
      lastFetchedEpoch,
      logStartOffset,
      partitionMaxBytes,
      ...(awaitedAbove === undefined ? {} : { highWatermark: awaitedAbove }),
    };
    return this.asked;
  }

  /** Applies a response. Returns a promise if the log must first be truncated or its start moved. */
  take(
    { highWatermark, logStartOffset, divergingEpoch, records }: PartitionData,
    crc32c: Crc32c,
  ): void | Promise<void> {
    const { epoch: parting, endOffset } = divergingEpoch;
    if (parting >= 0) return this.role.diverged({ epoch: epoch(parting), endOffset: clampedOffset(endOffset) });
    const answer = {
      highWatermark: clampedOffset(highWatermark),
      logStartOffset: clampedOffset(logStartOffset),
    };
    return this.role.take(records === null ? [] : [records], answer, crc32c);
  }

  /** Records a successful response with `bytes` of records. */
  succeeded(bytes: number): void {
    this.#failures = 0;
    const { lag } = this.role;
    if (bytes > 0) this.#keepsUp = lag === 0; // An idle partition keeps its limit, so that the session need not resend it.
    this.isBehind = lag > 0 && (this.isBehind || 2 * bytes >= this.#bytesMax);
  }

  /** Backs off exponentially. Returns whether this is the first failure in a row. */
  failed(nowMs: number, restMsMax: number): boolean {
    this.#failures += 1;
this.restUntilMs = nowMs + backoffDelayMs({ initialMs: REST_MS_MIN, maxMs: restMsMax }, this.#failures);
    this.#keepsUp = false;
    return this.#failures === 1;
  }
}
