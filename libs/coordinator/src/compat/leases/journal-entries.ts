import { concatBytes } from '@trunkline/kernel';
import {
  LeaseJournalEntry,
  type OffsetRanges,
  Reader,
  Writer,
  appendRange,
  packOffsets,
  packRanges,
  unpackOffsets,
  unpackRanges,
} from '@trunkline/protocol';

/** What is stored about an unfinished record, apart from its lease. */
export interface RecordDetails {
  readonly offset: number;
  /** When it becomes available, in milliseconds since 1970; 0 if it is not delayed. */
  readonly dueMs: number;
  readonly lostCount: number;
  readonly state: Uint8Array | null;
}

/** What is stored about a member that holds leases. */
export interface LeaseHolder {
  readonly memberId: string;
  readonly clientHost: string;
  readonly leaseMs: number;
  readonly attachEpoch: number;
}

/** The state of some offsets. Applied in order, changes give the state of a partition. */
export interface LeaseChanges {
  readonly finished: OffsetRanges;
  readonly details: readonly RecordDetails[];
  readonly leases: readonly { readonly holder: LeaseHolder; readonly offsets: readonly number[] }[];
}

/** The holder of records whose lease has ended. */
export const NO_HOLDER: LeaseHolder = { memberId: '', clientHost: '', leaseMs: 0, attachEpoch: 0 };

/** With these, an entry stays below half the size limit of a batch. */
const ENTRY_BYTES = 192 * 1024;
const PIECE_NUMBERS = 20_000;
const NUMBER_BYTES = 4;
const DETAILS_BYTES = 24;
const VERSION = 0;

const writer = new Writer();

/** Encodes changes as one entry, however large. */
export function encodeEntry({ finished, details, leases }: LeaseChanges): Uint8Array {
  writer.begin();
  writer.int16(VERSION);
  LeaseJournalEntry.write(writer, VERSION, {
    finished: packRanges(finished),
    details,
    leases: leases.map(({ holder: { memberId, clientHost, leaseMs, attachEpoch }, offsets }) => {
      return { memberId, clientHost, leaseMs, attachEpoch, offsets: packOffsets(offsets) };
    }),
  });
  return concatBytes(writer.finish());
}

/**
 * Encodes changes as one or more entries of bounded size. A crash may store only the first ones, so the order matters:
 * a key's next record is leased only after the previous one is finished or has its delay.
 */
export function encodeEntries(changes: LeaseChanges): Uint8Array[] {
  const entries: Uint8Array[] = [];
  const empty = (): { -readonly [Part in keyof LeaseChanges]: LeaseChanges[Part][number][] } => {
    return { finished: [], details: [], leases: [] };
  };
  let [entry, bytes] = [empty(), 0];
  const reserve = (more: number): void => {
    if (bytes >= ENTRY_BYTES) {
      entries.push(encodeEntry(entry));
      [entry, bytes] = [empty(), 0];
    }
    bytes += more;
  };
  for (let at = 0; at < changes.finished.length; at += 2) {
    reserve(2 * NUMBER_BYTES);
    entry.finished.push(changes.finished[at]!, changes.finished[at + 1]!);
  }
  for (const details of changes.details) {
    reserve(DETAILS_BYTES + (details.state?.length ?? 0));
    entry.details.push(details);
  }
  for (const { holder, offsets } of changes.leases) {
    for (let at = 0; at < offsets.length; at += PIECE_NUMBERS) {
      const piece = offsets.slice(at, at + PIECE_NUMBERS);
      reserve(DETAILS_BYTES + 3 * holder.memberId.length + holder.clientHost.length + NUMBER_BYTES * piece.length);
      entry.leases.push({ holder, offsets: piece });
    }
  }
  entries.push(bytes === 0 ? new Uint8Array(0) : encodeEntry(entry));
  return entries;
}

/** Combines the entries of a journal into the state of the offsets from `startOffset` to before `endOffset`. */
export function replayEntries(entries: readonly Uint8Array[], startOffset: number, endOffset: number): LeaseChanges {
  const firsts: number[] = [];
  const ends: number[] = [];
  const details = new Map<number, RecordDetails>();
  const owners = new Map<number, string>();
  const holders = new Map<string, { holder: LeaseHolder; offsets: number[] }>();
  for (const bytes of entries) {
    if (bytes.length === 0) continue;
    const reader = new Reader(bytes, LeaseJournalEntry.name);
    const entry = LeaseJournalEntry.read(reader, reader.int16());
    unpackRanges(entry.finished).forEach((boundary, at) => (at % 2 === 0 ? firsts : ends).push(boundary));
    for (const { offset, dueMs, lostCount, state } of entry.details) {
      const copy = state && new Uint8Array(state);
      details.set(Number(offset), { offset: Number(offset), dueMs: Number(dueMs), lostCount, state: copy });
    }
    for (const { offsets, ...holder } of entry.leases) {
      holders.set(holder.memberId, { holder, offsets: [] });
      for (const offset of unpackOffsets(offsets, PIECE_NUMBERS)) {
        if (offset >= startOffset) owners.set(offset, holder.memberId);
      }
    }
  }
  const finished = unionOf(firsts, ends, startOffset, endOffset);
  const isOpen = (offset: number): boolean => offset >= startOffset && offset < endOffset && !covers(finished, offset);
  for (const [offset, memberId] of owners) {
    if (memberId !== NO_HOLDER.memberId && isOpen(offset)) holders.get(memberId)!.offsets.push(offset);
  }
  return {
    finished,
    details: [...details.values()].filter(({ offset }) => isOpen(offset)),
    leases: [...holders.values()].filter(({ offsets }) => offsets.length > 0),
  };
}

/** The union of ranges does not depend on which first offset belongs to which end, so both are sorted separately. */
export function unionOf(firsts: readonly number[], ends: readonly number[], from: number, to: number): number[] {
  const sortedEnds = Float64Array.from(ends).sort();
  const union: number[] = [];
  Float64Array.from(firsts)
    .sort()
    .forEach((unclamped, at) => {
      const [first, end] = [Math.max(unclamped, from), Math.min(sortedEnds[at]!, to)];
      if (first < end) appendRange(union, first, end);
    });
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

/** The number of offsets in the ranges. */
export function countOffsets(ranges: OffsetRanges): number {
  return ranges.reduce((sum, boundary, at) => sum + (at % 2 === 0 ? -boundary : boundary), 0);
}
