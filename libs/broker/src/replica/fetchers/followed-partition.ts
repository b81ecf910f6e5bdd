import { type Crc32c, epoch } from '@trunkline/kernel';
import { clampedOffset } from '../clamped-offset.js';
import type { FollowerRole } from '../follower-role.js';
import type { Partition } from '../partition.js';
import type { FollowerWish } from './leader-session.js';

/** What a leader answered for one partition, without an error. */
export interface PartitionData {
  readonly highWatermark: bigint;
  readonly logStartOffset: bigint;
  readonly divergingEpoch: { readonly epoch: number; readonly endOffset: bigint };
  readonly records: Uint8Array | null;
}

const REST_MS_MIN = 20;
/** Of the bytes that may be asked for. Producers wait for who keeps up, and are held up by large answers to who does not. */
const CATCH_UP_SHARE = 1 / 4;

/** A partition that a fetch loop follows: one replica, one leader, one reign. */
export class FollowedPartition {
  readonly key: string;
  /** It is asked for again from then on. */
  restUntilMs = 0;
  /** Its log is being cut or moved: it is not asked for meanwhile. */
  isBusy = false;
  /**
   * Its leader had more than an answer holds, and it has not caught up since. Such answers are large: who is in sync must
   * not wait for them, or for their way to the disk, and producers with it.
   */
  isBehind = false;
  /** What it asked last: only the answer to this is for it, and not one to the role before, of another log's end. */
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

  /** Whether there is nothing to follow any more: another reign, another role, a log that failed or is gone. */
  get isOver(): boolean {
    return this.role.ended || this.partition.follower !== this.role || this.partition.ended !== undefined;
  }

  /** Whether all that it took is known to be in its files, so that nobody reads the answers any more. */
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

  /** Takes an answer: in this turn, or a promise when the log must be cut or moved first. */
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

  /** An answer with so many bytes was taken. */
  succeeded(bytes: number): void {
    this.#failures = 0;
    const { lag } = this.role;
    if (bytes > 0) this.#keepsUp = lag === 0; // An idle partition keeps its wish, which a session need not repeat.
    this.isBehind = lag > 0 && (this.isBehind || 2 * bytes >= this.#bytesMax);
  }

  /** It rests, the longer the more often it fails in a row. Says whether this is the first time. */
  failed(nowMs: number, restMsMax: number): boolean {
    this.restUntilMs = nowMs + Math.min(restMsMax, REST_MS_MIN * 2 ** Math.min(this.#failures, 20));
    this.#failures += 1;
    this.#keepsUp = false;
    return this.#failures === 1;
  }
}
