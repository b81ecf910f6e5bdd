import { ACKNOWLEDGE, ACKNOWLEDGE_NAMES, type AcknowledgedRange } from './share-record.js';

/** Consecutive offsets with one acknowledgement type, as sent in ShareFetch and ShareAcknowledge. */
export interface AcknowledgementBatch {
  readonly firstOffset: number;
  readonly lastOffset: number;
  readonly acknowledgeTypes: readonly [type: number];
}

interface Run {
  readonly firstOffset: number;
  lastOffset: number;
  readonly type: number;
}

/**
 * The unsent acknowledgements of one partition. The latest acknowledgement of an offset wins.
 *
 * Ranges are never expanded into single offsets, because a response of a few bytes can name 2^53 of them.
 */
export class Acknowledgements {
  readonly #types = new Map<number, number>();
  readonly #ranges: Run[] = [];

  get isEmpty(): boolean {
    return this.#types.size === 0 && this.#ranges.length === 0;
  }

  /** Acknowledges one record. */
  set(offset: number, type: number): void {
    this.#types.set(offset, type);
  }

  /** Acknowledges offsets that were not delivered: gaps, and records that are released unseen. */
  addRange(firstOffset: number, lastOffset: number, type: number): void {
    if (firstOffset <= lastOffset) this.#ranges.push({ firstOffset, lastOffset, type });
  }

  /** Restores acknowledgements that failed. An offset that was acknowledged again meanwhile keeps the newer type. */
  restore(batches: readonly AcknowledgementBatch[]): void {
    const newer = [...this.#types.keys()].sort((left, right) => left - right);
    for (const { firstOffset, lastOffset, acknowledgeTypes } of batches) {
      let from = firstOffset;
      for (const offset of newer) {
        if (offset < from || offset > lastOffset) continue;
        this.addRange(from, offset - 1, acknowledgeTypes[0]);
        from = offset + 1;
      }
      this.addRange(from, lastOffset, acknowledgeTypes[0]);
    }
  }

  /** Returns all acknowledgements in offset order, merging adjacent offsets of one type. */
  batches(): readonly AcknowledgementBatch[] {
    const runs: Run[] = [];
    for (const run of this.#sorted()) {
      const last = runs.at(-1);
      const joins = last !== undefined && last.lastOffset + 1 === run.firstOffset && last.type === run.type;
      if (joins) last.lastOffset = run.lastOffset;
      else runs.push(run);
    }
    return runs.map(({ firstOffset, lastOffset, type }) => ({ firstOffset, lastOffset, acknowledgeTypes: [type] }));
  }

  #sorted(): Run[] {
    const runs = this.#ranges.map((range) => ({ ...range }));
    for (const [offset, type] of this.#types) runs.push({ firstOffset: offset, lastOffset: offset, type });
    return runs.sort((left, right) => left.firstOffset - right.firstOffset);
  }
}

/** Converts batches to the public form, with type names. */
export function rangesOf(batches: readonly AcknowledgementBatch[]): readonly AcknowledgedRange[] {
  return batches.map(({ firstOffset, lastOffset, acknowledgeTypes: [type] }) => ({
    firstOffset,
    lastOffset,
    type: ACKNOWLEDGE_NAMES[type as keyof typeof ACKNOWLEDGE_NAMES & number] ?? 'gap',
  }));
}

/** Whether a batch contains renewals. A request with renewals must not fetch (KIP-1222). */
export function isRenewal({ acknowledgeTypes }: AcknowledgementBatch): boolean {
  return acknowledgeTypes[0] === ACKNOWLEDGE.renew;
}
