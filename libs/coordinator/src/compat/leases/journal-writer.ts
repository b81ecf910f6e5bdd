import { encodeEntries } from './journal-entries.js';
import { JOURNAL_ENTRY_OVERHEAD_BYTES, type JournalAppend, type JournalPosition } from './lease-journal.js';
import type { LeasePartition } from './lease-partition.js';

/** A journal below this size is not worth a checkpoint. */
const CHECKPOINT_BYTES_MIN = 16 * 1024;

/**
 * Turns the changes of a partition into appends to its journal, and bounds the journal with checkpoints.
 *
 * A checkpoint restates the complete state in ordinary entries, and its last append discards what precedes it. The
 * journal therefore replays correctly after any prefix of the appends.
 */
export class JournalWriter {
  #sequence: number;
  #keepFrom: number;
  #journalBytes: number;
  #checkpointBytes = 0;

  /** @param entries The journal as it was opened. Its last entry has the sequence `position.writer`. */
  constructor(
    private readonly position: JournalPosition,
    entries: readonly Uint8Array[],
    private readonly checkpointBytesMin: number = CHECKPOINT_BYTES_MIN,
  ) {
    this.#sequence = position.writer + 1;
    this.#keepFrom = this.#sequence - entries.length;
    this.#journalBytes = sizeOf(entries);
  }

  /** Makes the next appends end with a checkpoint. */
  requireCheckpoint(): void {
    this.#journalBytes = Infinity;
  }

  /** At least one append, even without changes: its success proves that no later leader has opened the journal. */
  takeAppends(partition: LeasePartition): readonly JournalAppend[] {
    const entries = encodeEntries(partition.takeChanges());
    this.#journalBytes += sizeOf(entries);
    const keptBefore = this.#keepFrom;
    // The state takes less space stored than in memory, so this notices that it has shrunk since the last checkpoint.
    const stateBytes = Math.min(this.#checkpointBytes, partition.sizeBytes);
    if (this.#journalBytes > Math.max(this.checkpointBytesMin, 2 * stateBytes)) {
      const checkpoint = encodeEntries(partition.checkpoint());
      this.#keepFrom = this.#sequence + entries.length;
      this.#journalBytes = this.#checkpointBytes = sizeOf(checkpoint);
      entries.push(...checkpoint);
    }
    const { startOffset, finishedTotal } = partition;
    const { stateEpoch, leaderEpoch, writer } = this.position;
    return entries.map((entry, at) => ({
      stateEpoch,
      leaderEpoch,
      writer,
      sequence: this.#sequence++,
      keepFrom: at === entries.length - 1 ? this.#keepFrom : keptBefore,
      startOffset,
      finishedCount: finishedTotal - startOffset,
      entry,
    }));
  }
}

function sizeOf(entries: readonly Uint8Array[]): number {
  return entries.reduce((sum, { length }) => sum + length + JOURNAL_ENTRY_OVERHEAD_BYTES, 0);
}
