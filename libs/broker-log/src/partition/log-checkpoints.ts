import type { Epoch, Offset } from '@trunkline/kernel';
import { formatCheckpoint, replaceFile } from '../files/checkpoint-file.js';
import type { EpochCache } from './epoch-cache.js';
import {
  COPY_FILE,
  EPOCH_FILE,
  fileName,
  MARKER_GUARD_FILE,
  RECOVERY_FILE,
  START_FILE,
  SUFFIX,
} from '../files/log-files.js';
import type { LogOptions } from '../log-options.js';
import { encodeStartCheckpoint } from '../files/start-checkpoint.js';

/** Writes a log's checkpoint and snapshot files. Each is replaced atomically and durably. */
export class LogCheckpoints {
  #epochsChanged = false;

  constructor(
    private readonly options: Pick<LogOptions, 'disk' | 'dir' | 'crc32c'>,
    private readonly epochs: EpochCache,
    /** Everything below this offset is known to be durable. */
    public recoveryPoint: Offset,
    public copyEpoch?: Epoch | undefined,
  ) {}

  /** Marks the epoch checkpoint on disk as outdated. */
  epochsChanged(): void {
    this.#epochsChanged = true;
  }

  /** Writes the epochs if they changed. */
  async writeEpochs(): Promise<void> {
    if (!this.#epochsChanged) return;
    this.#epochsChanged = false;
    await this.#replace(EPOCH_FILE, this.epochs.encode());
  }

  async writeStart(start: Offset): Promise<void> {
    await this.#replace(START_FILE, encodeStartCheckpoint(start, this.options.crc32c));
  }

  async writeRecoveryPoint(end: Offset): Promise<void> {
    await this.#replace(RECOVERY_FILE, formatCheckpoint([String(end)]));
    this.recoveryPoint = end;
  }

  /** Call it only when the recovery point covers every record, and nothing more is appended. */
  async removeMarkerGuard(): Promise<void> {
    await this.options.disk.remove(`${this.options.dir}/${MARKER_GUARD_FILE}`);
  }

  async writeCopyEpoch(epoch: Epoch | undefined): Promise<void> {
    const { disk, dir } = this.options;
    if (epoch !== undefined) await this.#replace(COPY_FILE, formatCheckpoint([String(epoch)]));
    else await disk.remove(`${dir}/${COPY_FILE}`).then(() => disk.syncDir(dir));
    this.copyEpoch = epoch;
  }

  async writeSnapshot(at: Offset, snapshot: Uint8Array): Promise<void> {
    await this.#replace(fileName(at, SUFFIX.producers), snapshot);
  }

  #replace(name: string, bytes: Uint8Array): Promise<void> {
    return replaceFile(this.options.disk, this.options.dir, name, bytes);
  }
}
