/** The records that a partition indexes while its coordinator is full. Only indexed records can gain a stored state. */
const RECORDS_WHILE_FULL = 50;
/** A journal shrinks with each checkpoint, so the limit would otherwise be lifted and applied again and again. */
const RESUME_USAGE = 0.9;

/**
 * Applies the share coordinator's memory limit to one lease journal.
 *
 * Workers must be able to drain a full coordinator, so its appends are never rejected. The partition instead hands out
 * only its earliest records, and a further one for each that finishes.
 */
export class JournalBackpressure {
  isFull: boolean;

  /** @param memoryUsage The coordinator's, when the journal was opened. */
  constructor(memoryUsage: number | undefined = 0) {
    this.isFull = memoryUsage >= 1;
  }

  get indexedRecordsMax(): number {
    return this.isFull ? RECORDS_WHILE_FULL : Infinity;
  }

  /** Takes the coordinator's usage after a write. Returns whether the index has become too large, and must be rebuilt. */
  update(memoryUsage: number | undefined, indexedCount: number): boolean {
    const wasFull = this.isFull;
    this.isFull = (memoryUsage ?? 0) >= (wasFull ? RESUME_USAGE : 1);
    return !wasFull && indexedCount > this.indexedRecordsMax;
  }
}
