import { type Offset, type Uuid, ZERO_UUID } from '@trunkline/kernel';
import { clampedOffset } from '../replica/clamped-offset.js';

/** The fetch parameters of one partition. */
export interface PartitionFetchRequest {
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
export interface PartitionFetchResult {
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
  readonly isUrgent: boolean;
}

const NOT_SENT = -1;
const UNSPECIFIED = -1n;
const NO_KNOWN_WATERMARK = 0x7fff_ffff_ffff_ffffn;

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
  #sentHighWatermark = NOT_SENT;
  #sentLogStartOffset = NOT_SENT;
  #sentErrorCode = 0;

  constructor(
    public topic: string | undefined,
    readonly topicId: Uuid,
    readonly index: number,
    params: PartitionFetchRequest,
  ) {
    this.key = keyOf(topic ?? '', topicId, index);
    this.update(params);
  }

  /** Applies new fetch parameters from the client. */
  update(params: PartitionFetchRequest): void {
    // A follower drops the responses to its previous role.
    if (params.currentLeaderEpoch !== this.currentLeaderEpoch) this.#sentHighWatermark = NOT_SENT;
    this.fetchOffset = clampedOffset(params.fetchOffset);
    this.bytesMax = params.partitionMaxBytes;
    this.currentLeaderEpoch = params.currentLeaderEpoch;
    this.lastFetchedEpoch = params.lastFetchedEpoch;
    this.logStartOffset = clampedOffset(params.logStartOffset ?? UNSPECIFIED);
    this.knownWatermark = clampedOffset(params.highWatermark ?? NO_KNOWN_WATERMARK);
    this.#sentErrorCode = 0;
  }

  /** Whether no successful result has been sent for this partition in this session. */
  get isUnsent(): boolean {
    return this.#sentHighWatermark === NOT_SENT;
  }

  /** Whether this error was sent in this session, and the client has not updated the partition since. */
  knowsError(errorCode: number): boolean {
    return this.#sentErrorCode === errorCode;
  }

  /**
   * Whether an incremental response must include the result: data, an error, a new watermark or log start, or a
   * divergence.
   */
  mustSend(response: PartitionFetchResult): boolean {
    return (
      response.sizeBytes > 0 ||
      response.highWatermark !== this.#sentHighWatermark ||
      response.logStartOffset !== this.#sentLogStartOffset ||
      response.errorCode !== 0 ||
      response.preferredReadReplica >= 0 ||
      response.isUrgent ||
      response.diverges
    );
  }

  /** Remembers what was sent. After an error or a divergence, the next successful result is always sent. */
  markSent(response: PartitionFetchResult): void {
    this.#sentErrorCode = response.errorCode;
    this.#sentHighWatermark = response.errorCode === 0 && !response.diverges ? response.highWatermark : NOT_SENT;
    this.#sentLogStartOffset = response.logStartOffset;
  }
}

/** The key that identifies a partition within a fetch. */
export function keyOf(topic: string, topicId: Uuid, index: number): string {
  return `${index} ${topicId === ZERO_UUID ? topic : topicId}`;
}
