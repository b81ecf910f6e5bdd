import { ApiError } from '@trunkline/kernel';
import { appendRange } from '@trunkline/protocol';
import { type ShareProgress, isFinished } from '../../share/state-batches.js';
import { countOffsets, encodeEntry, replayEntries } from './journal-entries.js';

/** Identifies the one partition leader that may append to a journal. */
export interface JournalPosition {
  readonly stateEpoch: number;
  readonly leaderEpoch: number;
  /** The sequence of the entry with which it opened the journal. */
  readonly writer: number;
}

/** One entry of a journal, as it is sent and stored. */
export interface JournalAppend extends JournalPosition {
  readonly sequence: number;
  /** Entries before this sequence are obsolete. */
  readonly keepFrom: number;
  readonly startOffset: number;
  /** The number of finished offsets from `startOffset` on. */
  readonly finishedCount: number;
  readonly entry: Uint8Array;
}

/** Consecutive entries of a journal. */
export interface JournalPage {
  readonly writer: number;
  readonly firstSequence: number;
  readonly entries: readonly Uint8Array[];
  /** In the first page: the epoch of the last leader that has changed the state, else that of a loss, or -1. */
  readonly writtenEpoch?: number;
}

export type JournalOperation =
  /** Fences every earlier writer, and returns the first page. */
  | { readonly kind: 'open-journal'; readonly leaderEpoch: number }
  | ({ readonly kind: 'read-journal'; readonly sequence: number } & JournalPosition)
  | ({ readonly kind: 'append-journal' } & JournalAppend);

type StoredProgress = ShareProgress & Pick<JournalPosition, 'stateEpoch' | 'leaderEpoch'>;

/** An estimate of the heap of an entry without its bytes. */
export const JOURNAL_ENTRY_OVERHEAD_BYTES = 300;
/** Keeps a record below the size limit of a batch. */
export const JOURNAL_ENTRY_BYTES_MAX = 900_000;
/** A leader stays far below this, because its own memory is bounded. */
const JOURNAL_BYTES_MAX = 256 * 1024 * 1024;
const PAGE_BYTES = 4 * 1024 * 1024;

/** The lease journal of one share partition at the share coordinator, which does not interpret its entries. */
export class LeaseJournal {
  readonly appends: JournalAppend[] = [];
  sizeBytes = 0;

  /** The leader epoch of the progress. Opening a journal again does not change it. */
  get progressEpoch(): number | undefined {
    return (this.#lastChange ?? this.appends[0])?.leaderEpoch;
  }

  get #lastChange(): JournalAppend | undefined {
    return this.appends.findLast(({ sequence, writer }) => sequence !== writer);
  }

  countFinished(startOffset: number, endOffset: number): number {
    const entries = this.appends.map(({ entry }) => entry);
    return countOffsets(replayEntries(entries, startOffset, endOffset).finished);
  }

  /** Returns false for an entry that it already has, which a snapshot of the shard repeats. */
  replay(append: JournalAppend): boolean {
    const { appends } = this;
    if (append.sequence <= (appends.at(-1)?.sequence ?? -1)) return false;
    // The copy lets go of the request or log read that holds the bytes.
    appends.push({ ...append, entry: new Uint8Array(append.entry) });
    this.sizeBytes += sizeOf(append);
    const obsoleteCount = append.keepFrom - appends[0]!.sequence;
    if (obsoleteCount > 0) for (const dropped of appends.splice(0, obsoleteCount)) this.sizeBytes -= sizeOf(dropped);
    return true;
  }

  /** Returns the entry to store, if any, and the page to respond with. Throws an ApiError for a fenced writer. */
  decide(
    stored: StoredProgress,
    operation: JournalOperation,
    lossEpoch = -1,
  ): { append?: JournalAppend; page?: JournalPage } {
    const last = this.appends.at(-1);
    if (operation.kind === 'open-journal') {
      const append = this.#opening(stored, operation.leaderEpoch);
      const writtenEpoch = this.#lastChange?.leaderEpoch ?? lossEpoch;
      return { append, page: { ...pageOf([...this.appends, append], append.writer), writtenEpoch } };
    }
    if (operation.stateEpoch !== stored.stateEpoch || operation.writer !== last?.writer) throw fenced();
    if (operation.kind === 'read-journal') {
      const rest = this.appends.filter(({ sequence }) => sequence >= operation.sequence);
      return { page: pageOf(rest, last.writer) };
    }
    const { kind: _kind, ...append } = operation;
    if (append.sequence === last.sequence) return {}; // A retry after a lost response.
    if (append.sequence !== last.sequence + 1) throw fenced();
    if (append.keepFrom > append.sequence || append.startOffset < 0 || append.entry.length > JOURNAL_ENTRY_BYTES_MAX) {
      throw new ApiError('INVALID_REQUEST', 'the entry of the lease journal is invalid');
    }
    if (this.sizeBytes > JOURNAL_BYTES_MAX && append.keepFrom <= last.keepFrom) {
      throw new ApiError('POLICY_VIOLATION', `the lease journal exceeds ${JOURNAL_BYTES_MAX} bytes; reset the offsets`);
    }
    return { append };
  }

  /** The first entry of a journal takes over what plain share consumers have finished. */
  #opening(stored: StoredProgress, leaderEpoch: number): JournalAppend {
    const finished: number[] = [];
    for (const { firstOffset, lastOffset, deliveryState } of stored.stateBatches) {
      if (isFinished(deliveryState)) appendRange(finished, firstOffset, lastOffset + 1);
    }
    const sequence = (this.appends.at(-1)?.sequence ?? -1) + 1;
    return {
      stateEpoch: stored.stateEpoch,
      leaderEpoch: Math.max(leaderEpoch, stored.leaderEpoch),
      writer: sequence,
      sequence,
      keepFrom: this.appends[0]?.sequence ?? 0,
      startOffset: stored.startOffset,
      finishedCount: stored.deliveryCompleteCount,
      entry: finished.length === 0 ? new Uint8Array(0) : encodeEntry({ finished, details: [], leases: [] }),
    };
  }
}

function pageOf(appends: readonly JournalAppend[], writer: number): JournalPage {
  const entries: Uint8Array[] = [];
  for (let at = 0, bytes = 0; at < appends.length && bytes < PAGE_BYTES; at++) {
    entries.push(appends[at]!.entry);
    bytes += sizeOf(appends[at]!);
  }
  return { writer, firstSequence: appends[0]?.sequence ?? -1, entries };
}

function sizeOf({ entry }: JournalAppend): number {
  return JOURNAL_ENTRY_OVERHEAD_BYTES + entry.length;
}

function fenced(): ApiError {
  return new ApiError('FENCED_STATE_EPOCH', 'the lease journal was reset, or opened by another leader');
}
