import type { OrderScope } from '@trunkline/bus/engine';
import type { RowRange, TableView, WrittenRow } from '../outbox-table.js';

/** Beyond this number, all further rows of a contract share one entry, for which each of its keys and ids waits. */
const ENTRIES_MAX = 10_000;

/** One row, unless it `isShared`. */
export interface PendingEntry extends RowRange {
  /** That of a shared entry is the highest of its rows. */
  readonly transactionId: number;
  /** The number of rows that this process had recorded before it. */
  readonly sequence: number;
  readonly tags: readonly string[];
  readonly isShared: boolean;
  readonly jobTag?: string | undefined;
  readonly onSettled?: (() => void) | undefined;
}

/** The rows with a key or an id that this process has written, until they are known to be sent or rolled back. */
export class PendingRows {
  readonly #entries = new Set<PendingEntry>();
  /** By tag and transaction. The tag of a shared entry is the name of its contract. */
  readonly #byTag = new Map<string, Map<number, Set<PendingEntry>>>();
  /** By job tag, the row of the latest send. It stays if it is rejected, or its id would refer to an earlier job. */
  readonly #jobs = new Map<string, PendingEntry>();
  #nextSequence = 0;

  /** The `sequence` of the next row. */
  get nextSequence(): number {
    return this.#nextSequence;
  }

  add({ contract: { name }, tags, jobTag, onSettled }: OrderScope, { position, transactionId }: WrittenRow): void {
    if (tags.length === 0) return;
    const sequence = this.#nextSequence++;
    const row = {
      name,
      first: position,
      last: position,
      transactionId,
      sequence,
      tags,
      jobTag,
      onSettled,
      isShared: false,
    };
    const entry = this.#entries.size < ENTRIES_MAX ? row : this.#share(row);
    this.#entries.add(entry);
    this.supersede(jobTag);
    if (entry.jobTag !== undefined) this.#jobs.set(entry.jobTag, entry);
    for (const tag of entry.tags) {
      const byTransaction = this.#byTag.get(tag) ?? new Map<number, Set<PendingEntry>>();
      byTransaction.set(entry.transactionId, (byTransaction.get(entry.transactionId) ?? new Set()).add(entry));
      this.#byTag.set(tag, byTransaction);
    }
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
    return [...new Set([contract.name, ...tags].flatMap((tag) => this.withTag(tag)))];
  }

  withTag(tag: string): readonly PendingEntry[] {
    return [...(this.#byTag.get(tag)?.values() ?? [])].flatMap((entries) => [...entries]);
  }

  sharedOf(contractName: string): PendingEntry | undefined {
    return this.withTag(contractName)[0];
  }

  /** Whether every transaction that has a row with this tag passes the test. */
  everyTransaction(tag: string, test: (transactionId: number) => boolean): boolean {
    for (const transactionId of this.#byTag.get(tag)?.keys() ?? []) if (!test(transactionId)) return false;
    return true;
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
    const earlier = this.sharedOf(row.name) ?? row;
    this.#delete(earlier);
    return {
      name: row.name,
      first: Math.min(earlier.first, row.first),
      last: Math.max(earlier.last, row.last),
      transactionId: Math.max(earlier.transactionId, row.transactionId),
      sequence: row.sequence,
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
      const byTransaction = this.#byTag.get(tag);
      const entries = byTransaction?.get(entry.transactionId);
      entries?.delete(entry);
      if (entries?.size === 0) byTransaction?.delete(entry.transactionId);
      if (byTransaction?.size === 0) this.#byTag.delete(tag);
    }
  }
}
