import { type Offset, type Uuid, ZERO_UUID } from '@trunkline/kernel';
import { clampedOffset } from '../replica/clamped-offset.js';

/** The fetch parameters of one partition. */
export interface PartitionWish {
  readonly currentLeaderEpoch: number;
  readonly fetchOffset: bigint;
  readonly lastFetchedEpoch: number;
  readonly partitionMaxBytes: number;
  /** A follower's log start offset. */
  readonly logStartOffset?: bigint;
  /** The high watermark known to a follower that wants prompt updates (Fetch 18); otherwise the largest int64. */
  readonly highWatermark?: bigint;
}

/** The fields that decide whether an incremental response includes a partition (KIP-227). */
export interface Tellable {
  readonly errorCode: number;
  readonly highWatermark: number;
  readonly logStartOffset: number;
  readonly sizeBytes: number;
  readonly diverges: boolean;
  /** The replica that the client should read instead; -1 for this one. */
  readonly preferredReadReplica: number;
  /**
   * Whether a follower must be sent the partition even if nothing changed, because the last response may have been
   * lost.
   */
  readonly isWord: boolean;
}

const UNTOLD = -1;
const NOT_SAID = -1n;
const INDIFFERENT = 0x7fff_ffff_ffff_ffffn;

/**
 * A partition of a fetch request or of a fetch session.
 *
 * From Fetch 13 on it is looked up by `topicId`, and `topic` is the name that the id had at the first lookup. In
 * earlier versions it is looked up by `topic`, and `topicId` is the zero id.
 */
export class FetchPartition {
  readonly key: string;
  fetchOffset!: Offset;
  bytesMax!: number;
  currentLeaderEpoch!: number;
  lastFetchedEpoch!: number;
  logStartOffset!: Offset;
  /** A follower gets a response as soon as the high watermark is above this. */
  knownWatermark!: Offset;
  #toldHighWatermark = UNTOLD;
  #toldLogStartOffset = UNTOLD;
  #toldErrorCode = 0;

  constructor(
    public topic: string | undefined,
    readonly topicId: Uuid,
    readonly index: number,
    wish: PartitionWish,
  ) {
    this.key = keyOf(topic ?? '', topicId, index);
    this.ask(wish);
  }

  /** Applies new fetch parameters from the client. */
  ask(wish: PartitionWish): void {
    this.fetchOffset = clampedOffset(wish.fetchOffset);
    this.bytesMax = wish.partitionMaxBytes;
    this.currentLeaderEpoch = wish.currentLeaderEpoch;
    this.lastFetchedEpoch = wish.lastFetchedEpoch;
    this.logStartOffset = clampedOffset(wish.logStartOffset ?? NOT_SAID);
    this.knownWatermark = clampedOffset(wish.highWatermark ?? INDIFFERENT);
    this.#toldErrorCode = 0;
  }

  /** Whether no successful result has been sent for this partition in this session. */
  get isUntold(): boolean {
    return this.#toldHighWatermark === UNTOLD;
  }

  /** Whether this error was sent in this session, and the client has not updated the partition since. */
  knowsError(errorCode: number): boolean {
    return this.#toldErrorCode === errorCode;
  }

  /**
   * Whether an incremental response must include the result: data, an error, a new watermark or log start, or a
   * divergence.
   */
  isNews(answer: Tellable): boolean {
    return (
      answer.sizeBytes > 0 ||
      answer.highWatermark !== this.#toldHighWatermark ||
      answer.logStartOffset !== this.#toldLogStartOffset ||
      answer.errorCode !== 0 ||
      answer.preferredReadReplica >= 0 ||
      answer.isWord ||
      answer.diverges
    );
  }

  /** Remembers what was sent. After an error, the next successful result is always sent. */
  told(answer: Tellable): void {
    this.#toldErrorCode = answer.errorCode;
    this.#toldHighWatermark = answer.errorCode === 0 ? answer.highWatermark : UNTOLD;
    this.#toldLogStartOffset = answer.logStartOffset;
  }
}

/** The key that identifies a partition within a fetch. */
export function keyOf(topic: string, topicId: Uuid, index: number): string {
  return `${index} ${topicId === ZERO_UUID ? topic : topicId}`;
}
