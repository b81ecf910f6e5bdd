import type { OrderScope } from '@trunkline/bus/engine';
import type { RowRange, WrittenRow } from '../outbox-table.js';
import type { Snapshot } from '../snapshot.js';

/** Beyond this number, all further rows of a contract share one entry, for which each of its keys and ids waits. */
const ENTRIES_MAX = 10_000;

/** One row, unless it `isShared`. */
export interface PendingEntry extends RowRange {
  /** That of a shared entry is the highest of its rows. */
  readonly transactionId: number;
  readonly tags: readonly string[];
  readonly isShared: boolean;
}

/** The rows with a key or an id that this process has written, until they are known to be sent or rolled back. */
export class PendingRows {
  readonly #entries = new Set<PendingEntry>();
  /** The tag of a shared entry is the name of its contract. */
  readonly #byTag = new Map<string, Set<PendingEntry>>();

  add({ contract: { name }, tags }: OrderScope, { position, transactionId }: WrittenRow): void {
    if (tags.length === 0) return;
    const row = { name, first: position, last: position, transactionId, tags, isShared: false };
    const entry = this.#entries.size < ENTRIES_MAX ? row : this.#share(row);
    this.#entries.add(entry);
    for (const tag of entry.tags) this.#byTag.set(tag, (this.#byTag.get(tag) ?? new Set()).add(entry));
  }

  has({ contract, tags }: OrderScope): boolean {
    return tags.some((tag) => this.#byTag.has(tag) || this.#byTag.has(contract.name));
  }

  of({ contract, tags }: OrderScope): readonly PendingEntry[] {
    return [...new Set([contract.name, ...tags].flatMap((tag) => [...(this.#byTag.get(tag) ?? [])]))];
  }

  /** Call it with the position of the oldest waiting row that a statement has seen. */
  forgetBefore(oldest: number, snapshot: Snapshot): void {
    for (const entry of this.#entries) {
      if (entry.last >= oldest) break; // They are nearly in order, and a later poll finds the rest.
      this.forgetAbsent(entry, snapshot);
    }
  }

  /** Call it for an entry whose rows a statement has not seen. Those of an open transaction may still appear. */
  forgetAbsent(entry: PendingEntry, snapshot: Snapshot): void {
    const { isShared, transactionId } = entry;
    if (isShared ? snapshot.haveEndedUpTo(transactionId) : snapshot.hasEnded(transactionId)) this.#delete(entry);
  }

  #share(row: PendingEntry): PendingEntry {
    const [earlier = row] = this.#byTag.get(row.name) ?? [];
    this.#delete(earlier);
    return {
      name: row.name,
      first: Math.min(earlier.first, row.first),
      last: Math.max(earlier.last, row.last),
      transactionId: Math.max(earlier.transactionId, row.transactionId),
      tags: [row.name],
      isShared: true,
    };
  }

  #delete(entry: PendingEntry): void {
    this.#entries.delete(entry);
    for (const tag of entry.tags) {
      const entries = this.#byTag.get(tag);
      entries?.delete(entry);
      if (entries?.size === 0) this.#byTag.delete(tag);
    }
  }
}
