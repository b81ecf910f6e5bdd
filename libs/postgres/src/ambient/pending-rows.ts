import type { OrderScope } from '@trunkline/bus/engine';
import type { RowRange, TableView, WrittenRow } from '../outbox-table.js';

/** Beyond this number, all further rows of a contract share one entry, for which each of its keys and ids waits. */
const ENTRIES_MAX = 10_000;

/** One row, unless it `isShared`. */
export interface PendingEntry extends RowRange {
  /** That of a shared entry is the highest of its rows. */
  readonly transactionId: number;
  readonly tags: readonly string[];
  readonly isShared: boolean;
  readonly jobTag?: string | undefined;
  readonly onSettled?: (() => void) | undefined;
}

/** The rows with a key or an id that this process has written, until they are known to be sent or rolled back. */
export class PendingRows {
  readonly #entries = new Set<PendingEntry>();
  /** The tag of a shared entry is the name of its contract. */
  readonly #byTag = new Map<string, Set<PendingEntry>>();
  /** By job tag, the row of the latest send. It stays if it is rejected, or its id would refer to an earlier job. */
  readonly #jobs = new Map<string, PendingEntry>();

  add({ contract: { name }, tags, jobTag, onSettled }: OrderScope, { position, transactionId }: WrittenRow): void {
    if (tags.length === 0) return;
    const row = { name, first: position, last: position, transactionId, tags, jobTag, onSettled, isShared: false };
    const entry = this.#entries.size < ENTRIES_MAX ? row : this.#share(row);
    this.#entries.add(entry);
    this.supersede(jobTag);
    if (entry.jobTag !== undefined) this.#jobs.set(entry.jobTag, entry);
    for (const tag of entry.tags) this.#byTag.set(tag, (this.#byTag.get(tag) ?? new Set()).add(entry));
  }

  ofJob(jobTag: string | undefined): PendingEntry | undefined {
    return jobTag === undefined ? undefined : this.#jobs.get(jobTag);
  }

  supersede(jobTag: string | undefined): void {
    if (jobTag !== undefined) this.#jobs.delete(jobTag);
  }

  has({ contract, tags }: OrderScope): boolean {
    return tags.some((tag) => this.#byTag.has(tag) || this.#byTag.has(contract.name));
  }

  of({ contract, tags }: OrderScope): readonly PendingEntry[] {
    return [...new Set([contract.name, ...tags].flatMap((tag) => [...(this.#byTag.get(tag) ?? [])]))];
  }

  /** Call it with the position of the oldest waiting row that a statement has seen. */
  forgetBefore(oldest: number, view: TableView): void {
    for (const entry of this.#entries) {
      if (entry.last >= oldest) break; // They are nearly in order, and a later poll finds the rest.
      this.forgetAbsent(entry, view);
    }
  }

  /** Call it for an entry whose rows a statement has not found waiting. Those of an open transaction may still appear. */
  forgetAbsent(entry: PendingEntry, { snapshot, rejected }: TableView): void {
    const { isShared, transactionId, jobTag } = entry;
    if (!(isShared ? snapshot.haveEndedUpTo(transactionId) : snapshot.hasEnded(transactionId))) return;
    if (this.ofJob(jobTag) === entry) {
      if (rejected.has(entry.first)) return this.#untag(entry, jobTag);
      this.supersede(jobTag);
    }
    this.#delete(entry);
    entry.onSettled?.();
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
    this.#untag(entry);
  }

  #untag(entry: PendingEntry, except?: string): void {
    for (const tag of entry.tags) {
      if (tag === except) continue;
      const entries = this.#byTag.get(tag);
      entries?.delete(entry);
      if (entries?.size === 0) this.#byTag.delete(tag);
    }
  }
}
