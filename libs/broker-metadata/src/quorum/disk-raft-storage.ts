import {
  ApiError,
  asError,
  epoch,
  offset,
  type Clock,
  type Crc32c,
  type Disk,
  type Epoch,
  type Logger,
  type Offset,
} from '@trunkline/kernel';
import {
  INITIAL_HARD_STATE,
  type EpochStart,
  type HardState,
  type LogBatch,
  type LogShape,
  type RaftStorage,
  type SnapshotId,
  type SnapshotPiece,
  type StoredRaft,
  type Voter,
  type VotersAt,
} from '@trunkline/broker-raft';
import { RecordBatch } from '@trunkline/kafka-records';
import { prepareLogDirectory } from '../storage/metadata-files.js';
import { controlBatch, controlOf } from './control-batches.js';
import { readHardState, writeHardState } from './hard-state-file.js';
import { LogSegments } from './log-segments.js';
import { RaftSnapshots, type SnapshotContents } from './raft-snapshots.js';

export interface DiskRaftStorageOptions {
  readonly disk: Disk;
  /** A dedicated directory, created if missing. The caller must lock it against other processes. */
  readonly dir: string;
  readonly clock: Clock;
  readonly crc32c: Crc32c;
  readonly logger: Logger;
  /** Whether there are other voters from which corrupt records can be fetched again. */
  readonly canRepair: boolean;
  /**
   * Checks the opened log against what other nodes know. It calls `markDamaged` if the disk has lost records without
   * any local sign of it. If it rejects, so does `open`.
   */
  readonly inspect?: (found: FoundLog, markDamaged: () => Promise<void>) => Promise<void>;
}

/** The extent of a replica's log when it is opened. */
export interface FoundLog {
  /** The latest epoch in the hard state. */
  readonly epoch: Epoch;
  /** The offset after the last record. */
  readonly endOffset: Offset;
  /** Whether a torn write followed the last record. */
  readonly wasTorn: boolean;
}

/** The storage of one metadata log replica: Kafka record batches in `NNN.log` files, snapshots and `quorum-state`. */
export class DiskRaftStorage implements RaftStorage {
  readonly #segments: LogSegments;
  readonly #snapshots: RaftSnapshots;
  #hardState: HardState | undefined;
  /** The file removals that `startAt` has started. */
  #trimming: Promise<unknown> = Promise.resolve();
  #newest: { readonly id: SnapshotId; readonly content: SnapshotContents } | undefined;

  constructor(private readonly options: DiskRaftStorageOptions) {
    this.#segments = new LogSegments({ ...options, onDamage: () => this.#markDamaged() });
    this.#snapshots = new RaftSnapshots(options.disk, options.dir, options.crc32c);
  }

  async open(): Promise<StoredRaft> {
    const { disk, dir } = this.options;
    await prepareLogDirectory(disk, dir);
    this.#hardState = await readHardState(disk, dir);
    await this.#snapshots.open();
    await this.#loadNewest();
    await this.#segments.open(this.#hardState?.epoch);
    await this.#align();
    const log = this.#shape();
    await this.#inspect(log);
    return { hardState: this.#hardState, log };
  }

  writeHardState(state: HardState): Promise<void> {
    return writeHardState(this.options.disk, this.options.dir, state);
  }

  truncateTo(endOffset: Offset): Promise<void> {
    return this.#segments.truncateTo(endOffset);
  }

  append(batches: readonly LogBatch[]): Promise<void> {
    return this.#segments.append(batches.map((batch) => this.#stamped(batch)));
  }

  sync(): Promise<void> {
    return this.#segments.sync();
  }

  read(from: Offset, until: Offset, bytesMax: number): Promise<readonly LogBatch[]> {
    return this.#segments.read(from, until, bytesMax);
  }

  startAt(snapshot: SnapshotId): Promise<void> {
    const trimming = this.#trim(snapshot);
    this.#trimming = Promise.allSettled([this.#trimming, trimming]);
    return trimming;
  }

  readSnapshot(id: SnapshotId, position: number, bytesMax: number): Promise<SnapshotPiece | undefined> {
    return this.#snapshots.read(id, position, bytesMax);
  }

  writeSnapshotChunk(id: SnapshotId, position: number, bytes: Uint8Array): Promise<void> {
    return this.#snapshots.writeChunk(id, position, bytes);
  }

  async installSnapshot(id: SnapshotId): Promise<readonly Voter[] | undefined> {
    const content = await this.#snapshots.install(id);
    if (content === undefined) return undefined;
    this.#newest = { id, content };
    await this.#segments.clear();
    await this.#snapshots.removeBefore(id);
    return content.voters;
  }

  /** Loads the contents of a stored snapshot. */
  async snapshot(id: SnapshotId): Promise<SnapshotContents> {
    const newest = this.#newest;
    if (newest?.id.endOffset !== id.endOffset) return this.#snapshots.load(id);
    this.#newest = undefined; // It was cached only for this first read.
    return newest.content;
  }

  /** Stores a snapshot durably. The log continues in a new file. */
  async writeSnapshot(id: SnapshotId, bytes: Uint8Array): Promise<void> {
    await this.#snapshots.write(id, bytes);
    this.#segments.roll();
  }

  /** Returns the size of the log from an offset on. */
  bytesFrom(from: number): number {
    return this.#segments.bytesFrom(from);
  }

  async close(): Promise<void> {
    await this.#trimming; // The next process to open the directory must not list files that are being removed.
    await this.#snapshots.close();
    await this.#segments.close();
  }

  /** Removes older segments and snapshots. Each in-memory list is updated before its files are removed. */
  async #trim(snapshot: SnapshotId): Promise<void> {
    await this.#segments.removeBelow(snapshot.endOffset);
    await this.#snapshots.removeBefore(snapshot);
  }

  /**
   * Sets the base offset and epoch in a batch's bytes, or encodes a control batch. The checksum covers neither field.
   */
  #stamped(batch: LogBatch): LogBatch {
    const { baseOffset, epoch: of, control, bytes } = batch;
    if (control !== undefined && bytes.byteLength === 0) {
      const { clock, crc32c } = this.options;
      return { ...batch, bytes: controlBatch(control, { baseOffset, epoch: of, timestampMs: clock.nowMs(), crc32c }) };
    }
    RecordBatch.parse(bytes).assign(baseOffset, of);
    return batch;
  }

  async #loadNewest(): Promise<void> {
    const id = this.#snapshots.ids.at(-1);
    if (id === undefined) return;
    try {
      this.#newest = { id, content: await this.#snapshots.load(id) };
    } catch (reason) {
      if (!(reason instanceof ApiError)) throw reason;
      const message = `The snapshot at offset ${id.endOffset} in ${this.options.dir} is damaged: ${asError(reason).message}`;
      const advice =
        'Restore the directory from a backup or, if there are other voters, rejoin with an empty directory';
      throw new ApiError('KAFKA_STORAGE_ERROR', `${message}. ${advice}`, { cause: reason });
    }
  }

  /**
   * Aligns the log with the newest snapshot. They can mismatch if a crash interrupted the installation of a fetched
   * snapshot, or if the log's end was unsynced or corrupt. The snapshot then has all valid state, so the log is
   * cleared.
   */
  async #align(): Promise<void> {
    const first = this.#segments.firstOffset;
    if (first === undefined) return;
    const id = this.#newest?.id;
    if (first > (id?.endOffset ?? 0)) throw this.#gap(id?.endOffset ?? 0, first);
    if (id === undefined) return;
    if (this.#segments.continues(id)) await this.startAt(id);
    else await this.#segments.clear();
  }

  /** Runs the `inspect` option. An empty disk is detected separately, through `HardState.mayHaveForgotten`. */
  async #inspect({ endOffset }: LogShape): Promise<void> {
    const hard = this.#hardState;
    if (hard === undefined || hard.needsRepair || endOffset === 0) return;
    const found = { epoch: hard.epoch, endOffset, wasTorn: this.#segments.wasTorn };
    try {
      await this.options.inspect?.(found, () => this.#markDamaged());
    } catch (reason) {
      await this.close();
      throw reason;
    }
  }

  async #markDamaged(): Promise<void> {
    this.#hardState = { ...(this.#hardState ?? INITIAL_HARD_STATE), needsRepair: true };
    await this.writeHardState(this.#hardState);
  }

  #shape(): LogShape {
    const newest = this.#newest;
    const startOffset = newest?.id.endOffset ?? 0;
    const epochs: EpochStart[] = [];
    const voters: VotersAt[] = [];
    if (newest !== undefined && newest.content.voters.length > 0) {
      voters.push({ offset: offset(startOffset - 1), voters: newest.content.voters });
    }
    for (const { baseOffset, epoch: of, control } of this.#segments.batches) {
      if (baseOffset < startOffset) continue;
      if (epochs.at(-1)?.epoch !== of) epochs.push({ epoch: epoch(of), startOffset: offset(baseOffset) });
      if (control?.kind === 'voters') voters.push({ offset: offset(baseOffset), voters: control.voters });
    }
    const endOffset = Math.max(startOffset, this.#segments.endOffset);
    return {
      startOffset: offset(startOffset),
      endOffset: offset(endOffset),
      epochs,
      snapshots: newest === undefined ? [] : [newest.id],
      voters,
    };
  }

  #gap(end: number, first: number): ApiError {
    const message = `${this.options.dir}: the log from offset ${end} to ${first} is missing`;
    return new ApiError('KAFKA_STORAGE_ERROR', `${message}. Restore it from a backup, or join with an empty directory`);
  }
}

/** Verifies a batch from another node and converts it for Raft. Throws CORRUPT_MESSAGE. */
export function logBatchOf(batch: RecordBatch, crc32c: Crc32c): LogBatch {
  if (!batch.checksumHolds(crc32c)) {
    throw new ApiError('CORRUPT_MESSAGE', `the checksum of the batch at offset ${batch.baseOffset} does not match`);
  }
  const control = controlOf(batch);
  return {
    baseOffset: batch.baseOffset,
    epoch: batch.leaderEpoch,
    count: batch.recordCount,
    bytes: batch.bytes,
    ...(control !== undefined && { control }),
  };
}
