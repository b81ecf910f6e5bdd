import { LeaseJournalEntry, type OffsetRanges, Reader, appendRange, unpackRanges } from '@trunkline/kafka-protocol';

/** One stored entry of a journal. */
export interface JournalAppend {
  readonly stateEpoch: number;
  readonly leaderEpoch: number;
  /** The sequence of the entry with which a partition leader opened the journal. That entry changes nothing. */
  readonly writer: number;
  readonly sequence: number;
  /** Entries before this sequence are obsolete. */
  readonly keepFrom: number;
  readonly startOffset: number;
  /** The number of finished offsets from `startOffset` on. */
  readonly finishedCount: number;
  readonly entry: Uint8Array;
}

/** What a journal has stored about an unfinished record. */
export interface RecordDetails {
  readonly offset: number;
  /** When the record becomes available, in milliseconds since 1970; 0 if it is not delayed. */
  readonly dueMs: number;
  /** How often the record's holder disappeared since `state` was written. */
  readonly lostCount: number;
  readonly state: Uint8Array | null;
}

/** The finished offsets of a share partition, and the details of its unfinished records in offset order. */
export interface RecordStates {
  readonly finished: OffsetRanges;
  readonly details: readonly RecordDetails[];
}

/** An estimate of the heap of an entry without its bytes. */
const ENTRY_OVERHEAD_BYTES = 300;

/**
 * The read-only lease journal of a share partition. It is the only record of the partition's progress: without it, the
 * start offset would go back, and finished jobs would run again.
 */
export class LeaseJournal {
  readonly appends: JournalAppend[] = [];
  sizeBytes = 0;

  /** The leader epoch of the last entry that changed the progress. */
  get progressEpoch(): number | undefined {
    return (this.appends.findLast(({ sequence, writer }) => sequence !== writer) ?? this.appends[0])?.leaderEpoch;
  }

  /** Returns false for an entry that the journal already has, which a snapshot of the shard repeats. */
  replay(append: JournalAppend): boolean {
    const { appends } = this;
    if (append.sequence <= (appends.at(-1)?.sequence ?? -1)) return false;
    // The copy lets go of the log read that holds the bytes.
    appends.push({ ...append, entry: new Uint8Array(append.entry) });
    this.sizeBytes += sizeOf(append);
    const obsoleteCount = append.keepFrom - appends[0]!.sequence;
    if (obsoleteCount > 0) for (const dropped of appends.splice(0, obsoleteCount)) this.sizeBytes -= sizeOf(dropped);
    return true;
  }

  /** Combines the entries into the state of the offsets from `startOffset` to before `endOffset`. Leases have ended. */
  read(startOffset: number, endOffset: number): RecordStates {
    const firsts: number[] = [];
    const ends: number[] = [];
    const details = new Map<number, RecordDetails>();
    for (const { entry: bytes } of this.appends) {
      if (bytes.length === 0) continue;
      const reader = new Reader(bytes, LeaseJournalEntry.name);
      const entry = LeaseJournalEntry.read(reader, reader.int16());
      unpackRanges(entry.finished).forEach((boundary, at) => (at % 2 === 0 ? firsts : ends).push(boundary));
      for (const { offset, dueMs, lostCount, state } of entry.details) {
        details.set(Number(offset), { offset: Number(offset), dueMs: Number(dueMs), lostCount, state });
      }
    }
    const finished = unionOf(firsts, ends, startOffset, endOffset);
    const isOpen = ({ offset }: RecordDetails): boolean =>
      offset >= startOffset && offset < endOffset && !covers(finished, offset);
    return { finished, details: [...details.values()].filter(isOpen).sort((one, other) => one.offset - other.offset) };
  }
}

/** The union of ranges does not depend on which first offset belongs to which end, so both are sorted separately. */
function unionOf(firsts: readonly number[], ends: readonly number[], from: number, to: number): number[] {
  const sortedEnds = Float64Array.from(ends).sort();
  const union: number[] = [];
  for (const [at, unclamped] of Float64Array.from(firsts).sort().entries()) {
    const [first, end] = [Math.max(unclamped, from), Math.min(sortedEnds[at]!, to)];
    if (first < end) appendRange(union, first, end);
  }
  return union;
}

function covers(ranges: OffsetRanges, offset: number): boolean {
  let [low, high] = [0, ranges.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (ranges[middle]! <= offset) low = middle + 1;
    else high = middle;
  }
  return low % 2 === 1;
}

function sizeOf({ entry }: JournalAppend): number {
  return ENTRY_OVERHEAD_BYTES + entry.length;
}
