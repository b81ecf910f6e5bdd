import { ApiError, type Disk, type Logger } from '@trunkline/kernel';

/** The part of a log's identity that decides whether it may use the reserve. */
interface TopicIdentity {
  readonly topic: string;
}

export interface DiskSpaceTrackerOptions {
  readonly disk: Pick<Disk, 'space'>;
  readonly dir: string;
  readonly logger: Logger;
  /** Below this much free space, produce requests are rejected. Below half of it, replication stops. 0: no reserve. */
  readonly reserveBytes: number;
  /** Called when {@link DiskSpaceTracker.refresh} should run before the next periodic check. */
  readonly onRefreshDue: () => void;
}

/** Writing less than this does not justify an extra space check. */
const REFRESH_BYTES_MIN = 1024 * 1024;
/** Segments are padded only while this much is free above the reserve. */
const PADDING_HEADROOM_BYTES = 64 * 1024 * 1024;

/**
 * Tracks the free space on a data directory's volume: the result of the last check, minus what the logs have appended
 * since. The reserve therefore holds however fast the logs grow.
 *
 * Producers are rejected first. Followers may use the first half of the reserve, because otherwise records that a
 * leader accepted before it filled up would never be acknowledged. The second half is for internal topics, metadata and
 * deletions.
 */
export class DiskSpaceTracker {
  /** The size of the volume at the last check. */
  totalBytes = 0;
  #measuredFreeBytes = Number.POSITIVE_INFINITY;
  #writtenBytes = 0;
  #writtenBytesAtRefresh = 0;
  #queuedBytes = 0;
  #refreshBelowBytes = Number.NEGATIVE_INFINITY;
  #loggedFull = false;

  constructor(private readonly options: DiskSpaceTrackerOptions) {}

  /** An estimate, because other processes may also write to the volume. */
  get freeBytes(): number {
    return this.#measuredFreeBytes - (this.#writtenBytes - this.#writtenBytesAtRefresh) - this.#queuedBytes;
  }

  /** Whether produce requests are rejected. */
  get isFull(): boolean {
    return this.#hasLessThan(this.options.reserveBytes);
  }

  /** Whether segments may be padded. The last of the free space is left to records. */
  get canPad(): boolean {
    return !this.#hasLessThan(this.options.reserveBytes + PADDING_HEADROOM_BYTES);
  }

  /** Queries the volume's free space. Rejects if the query fails. */
  async refresh(): Promise<void> {
    const { disk, dir, reserveBytes } = this.options;
    const before = this.#writtenBytes;
    const { freeBytes, totalBytes } = await disk.space(dir);
    this.totalBytes = totalBytes;
    this.#measuredFreeBytes = freeBytes;
    this.#writtenBytesAtRefresh = before;
    // Other processes, such as other brokers, may write as much as these logs do, so check again well before the volume
    // could be full.
    this.#refreshBelowBytes = this.freeBytes - Math.max(REFRESH_BYTES_MIN, Math.abs(this.freeBytes - reserveBytes) / 4);
    this.#logTransition();
  }

  /** Throws ApiError KAFKA_STORAGE_ERROR if there is no space for a producer's records. */
  assertCanProduce(identity: TopicIdentity): void {
    if (this.isFull && !isInternal(identity)) throw diskFullError('writes will resume');
  }

  /** Throws ApiError KAFKA_STORAGE_ERROR if there is no space for records from a leader or another data directory. */
  assertCanReplicate(identity: TopicIdentity): void {
    if (this.#hasLessThan(this.options.reserveBytes / 2) && !isInternal(identity))
      throw diskFullError('replication will resume');
  }

  /** Whether compaction may write `bytes`. It frees space, so like followers it may use the first half of the reserve. */
  canCompact(bytes: number): boolean {
    return this.freeBytes - bytes >= this.options.reserveBytes / 2;
  }

  /** Counts bytes that a log has queued for writing. */
  queued(bytes: number): void {
    this.#queuedBytes += bytes;
    if (this.freeBytes < this.#refreshBelowBytes) {
      this.#refreshBelowBytes = Number.NEGATIVE_INFINITY; // The check that is now due sets a new threshold.
      this.options.onRefreshDue();
    }
    this.#logTransition();
  }

  /** Counts queued bytes that have reached the file. */
  written(bytes: number): void {
    this.#queuedBytes -= bytes;
    this.#writtenBytes += bytes;
  }

  /** Counts queued bytes that will never be written. */
  dropped(bytes: number): void {
    this.#queuedBytes -= bytes;
  }

  #hasLessThan(bytes: number): boolean {
    return bytes > 0 && this.freeBytes < bytes;
  }

  #logTransition(): void {
    const { isFull, freeBytes } = this;
    if (isFull === this.#loggedFull) return;
    this.#loggedFull = isFull;
    const { logger, dir, reserveBytes } = this.options;
    const fields = { dir, freeBytes, reserveBytes };
    if (isFull) logger.error('the disk is almost full; rejecting produce requests', fields);
    else logger.info('disk space is available again; accepting produce requests', fields);
  }
}

/** Internal topics are exempt, so offset commits and transactions continue while producers are rejected. */
function isInternal({ topic }: TopicIdentity): boolean {
  return topic.startsWith('__');
}

function diskFullError(outlook: string): ApiError {
  return new ApiError('KAFKA_STORAGE_ERROR', `the disk is almost full; ${outlook} once space is available`);
}
