import { ApiError, type Disk, type Logger } from '@trunkline/kernel';

/** The part of a log's identity that decides whether it may use the reserve. */
interface OfTopic {
  readonly topic: string;
}

export interface DiskRoomOptions {
  readonly disk: Pick<Disk, 'space'>;
  readonly dir: string;
  readonly logger: Logger;
  /** With fewer bytes left nothing is taken from producers, with fewer than half of them nothing from leaders. 0: no reserve. */
  readonly reserveBytes: number;
  /** The volume should be looked at before the next round: {@link DiskRoom.look}. */
  readonly onLookDue: () => void;
}

/** Less than this is not worth a look before the next round. */
const LOOK_BYTES_MIN = 1024 * 1024;

/**
 * The room on the volume of a data directory (C71): what the last look found, less what logs have brought since. So the
 * reserve holds however fast they grow.
 *
 * Producers are refused first. Followers go on into the first half of the reserve, for what their leaders took before these
 * were full, too, would else never be acknowledged. The second half is for topics of our own, for metadata and deletions.
 */
export class DiskRoom {
  #foundBytes = Number.POSITIVE_INFINITY;
  #writtenBytes = 0;
  #writtenBytesThen = 0;
  #queuedBytes = 0;
  #lookBelowBytes = Number.NEGATIVE_INFINITY;
  #toldFull = false;

  constructor(private readonly options: DiskRoomOptions) {}

  /** As far as this directory's logs know: others may write to the volume, too. */
  get freeBytes(): number {
    return this.#foundBytes - (this.#writtenBytes - this.#writtenBytesThen) - this.#queuedBytes;
  }

  /** Whether producers are refused. */
  get isFull(): boolean {
    return this.#hasLessThan(this.options.reserveBytes);
  }

  /** Asks the volume. Rejects when it does not answer. */
  async look(): Promise<void> {
    const { disk, dir, reserveBytes } = this.options;
    const before = this.#writtenBytes;
    const { freeBytes } = await disk.space(dir);
    this.#foundBytes = freeBytes;
    this.#writtenBytesThen = before;
    // Others on this volume, other nodes perhaps, may write as much as these logs: look again long before it could be full.
    this.#lookBelowBytes = this.freeBytes - Math.max(LOOK_BYTES_MIN, Math.abs(this.freeBytes - reserveBytes) / 4);
    this.#tell();
  }

  /** Refuses what a producer brings when there is no room for it. Throws ApiError KAFKA_STORAGE_ERROR. */
  mustTakeProduced(identity: OfTopic): void {
    if (this.isFull && !isInternal(identity)) throw full('records are taken again');
  }

  /** Refuses what a leader has, or another directory. Throws ApiError KAFKA_STORAGE_ERROR. */
  mustTakeCopied(identity: OfTopic): void {
    if (this.#hasLessThan(this.options.reserveBytes / 2) && !isInternal(identity)) throw full('it is copied further');
  }

  /** A log will write so many bytes. */
  queued(bytes: number): void {
    this.#queuedBytes += bytes;
    if (this.freeBytes < this.#lookBelowBytes) {
      this.#lookBelowBytes = Number.NEGATIVE_INFINITY; // Until that look has been.
      this.options.onLookDue();
    }
    this.#tell();
  }

  /** They are in the file. */
  written(bytes: number): void {
    this.#queuedBytes -= bytes;
    this.#writtenBytes += bytes;
  }

  /** They will not be written. */
  dropped(bytes: number): void {
    this.#queuedBytes -= bytes;
  }

  #hasLessThan(bytes: number): boolean {
    return bytes > 0 && this.freeBytes < bytes;
  }

  #tell(): void {
    const { isFull, freeBytes } = this;
    if (isFull === this.#toldFull) return;
    this.#toldFull = isFull;
    const { logger, dir, reserveBytes } = this.options;
    const facts = { dir, freeBytes, reserveBytes };
    if (isFull) logger.error('the disk is almost full: nothing is taken from producers', facts);
    else logger.info('there is room on the disk again: producers are served', facts);
  }
}

/** Offsets and transactions go on while a producer's records wait for room. */
function isInternal({ topic }: OfTopic): boolean {
  return topic.startsWith('__');
}

function full(then: string): ApiError {
  return new ApiError('KAFKA_STORAGE_ERROR', `the disk is almost full; ${then} once there is room`);
}
