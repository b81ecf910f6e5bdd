import type { JobMachine } from '@trunkline/job-store';
import { type Clock, type Crc32c, EMPTY_BYTES, type Offset } from '@trunkline/kernel';
import type { Partition } from '../replica/partition.js';
import type { JournalExtent, NextSlice } from './load-journal.js';
import { buildQueueBatch, encodeJournalRecord } from './queue-records.js';

export interface JobJournalOptions {
  readonly partition: Partition;
  readonly machine: JobMachine;
  readonly clock: Clock;
  readonly crc32c: Crc32c;
  readonly nextSlice: NextSlice;
  /** Throws once the machine has been discarded, because its successor may be writing the journal. */
  readonly checkLeadership: () => void;
  /** Called with the offset of each record that was appended. */
  readonly onAppended: (offset: number) => void;
}

/** No snapshot is written for a shorter journal. */
const REPLAY_BYTES_MIN = 4 * 1024 * 1024;
/** A replay only skips other records, which is this many times faster than applying the journal. */
const SKIP_SPEEDUP = 4;
/** The entries of a snapshot that may be uncommitted. A lease that is appended after them waits for their sync. */
const SNAPSHOT_WINDOW = 4;

/** Appends a machine's changes, snapshots and other records to the log of its queue. */
export class JobJournal {
  #replayFrom: number | undefined;
  /** The work of a replay beyond the snapshot, in bytes of journal. */
  #replayBytes: number;
  /** The size of the latest snapshot, for each byte of the machine's memory at that time. */
  #snapshotShare = 0;
  #snapshot: Promise<void> | undefined;
  #commit: { readonly end: number; readonly done: Promise<void> } | undefined;

  constructor(
    private readonly options: JobJournalOptions,
    { replayFrom, journalBytes, otherBytes }: JournalExtent,
  ) {
    this.#replayFrom = replayFrom;
    this.#replayBytes = journalBytes + otherBytes / SKIP_SPEEDUP;
  }

  /** The first offset that a replay reads; `Infinity` while there is no journal. */
  get replayFrom(): number {
    return this.#replayFrom ?? Infinity;
  }

  /** A snapshot takes about half of the machine's memory, so snapshots at most double what the journal writes. */
  get isSnapshotDue(): boolean {
    if (this.#snapshot !== undefined || this.#replayBytes < REPLAY_BYTES_MIN) return false;
    return this.#replayBytes >= this.options.machine.sizeBytes / 2;
  }

  /** The likely size of the next snapshot, or 0 until this leader has written one. */
  get snapshotBytes(): number {
    return this.#snapshotShare * this.options.machine.sizeBytes;
  }

  /** Counts records that a replay would have to skip. */
  countSkipped(bytes: number): void {
    this.#replayBytes += bytes / SKIP_SPEEDUP;
  }

  /** Appends the machine's pending changes. Throws the errors of `Partition.append`. */
  flush(): void {
    const { machine } = this.options;
    if (machine.hasChanges) for (const entry of machine.takeChanges()) this.#appendEntry(entry);
  }

  /** Appends a result, an item of output or a copy, and returns its offset. */
  appendRecord(value: Uint8Array): number {
    this.countSkipped(value.length);
    return this.#append(value);
  }

  /** Writes a snapshot, or joins the one in progress. Resolves when its last record has been appended. */
  snapshot(): Promise<void> {
    return (this.#snapshot ??= this.#writeSnapshot().finally(() => (this.#snapshot = undefined)));
  }

  /** Resolves when everything that the log now has is committed. Returns undefined if it is. */
  committed(): Promise<void> | undefined {
    const { partition } = this.options;
    const end = partition.log.endOffset;
    if (end <= partition.highWatermark) return undefined;
    if (this.#commit?.end !== end) this.#commit = { end, done: this.#awaitCommit(end) };
    return this.#commit.done;
  }

  #awaitCommit(end: Offset): Promise<void> {
    const { partition } = this.options;
    const done = new Promise<void>((resolve, reject) => {
      partition.mustLead();
      partition.mustHaveMinIsr();
      partition.awaitCommit(end, { committed: resolve, failed: reject });
    });
    done.catch(() => {
      if (this.#commit?.done === done) this.#commit = undefined; // The same records may still commit.
    });
    return done;
  }

  async #writeSnapshot(): Promise<void> {
    const { partition, machine, nextSlice } = this.options;
    partition.mustHaveMinIsr();
    const entries = machine.snapshot();
    let start: number | undefined;
    let bytes = 0;
    for (let count = 1; ; count++) {
      await nextSlice();
      this.flush();
      const entry = entries.next().value;
      if (entry === undefined) break;
      const offset = this.#appendEntry(entry);
      start ??= offset;
      bytes += entry.length;
      if (count % SNAPSHOT_WINDOW === 0) await this.committed();
    }
    this.#replayFrom = start;
    this.#appendEntry(EMPTY_BYTES);
    this.#replayBytes = 0;
    this.#snapshotShare = bytes / Math.max(1, machine.sizeBytes);
  }

  #appendEntry(entry: Uint8Array): number {
    const replayFrom = (this.#replayFrom ??= this.options.partition.log.endOffset);
    this.#replayBytes += entry.length;
    return this.#append(encodeJournalRecord({ replayFrom, entry }));
  }

  #append(value: Uint8Array): number {
    const { partition, clock, crc32c, checkLeadership, onAppended } = this.options;
    checkLeadership();
    const { baseOffset } = partition.append(buildQueueBatch(value, clock.nowMs(), crc32c), undefined);
    onAppended(baseOffset);
    return baseOffset;
  }
}
