import { JOB_STATES } from '../job-states.js';
import type { IdIndex } from './id-index.js';
import { FREE, NONE, type Rows, reportedState } from './rows.js';

export const BLOCK_SLOTS = 512;
/** A job's class is the code of its reported state, or this for an internal job. */
export const INTERNAL_CLASS: number = JOB_STATES.length;

/** The lowest and the highest of some slots. */
export interface SlotBounds {
  readonly low: number;
  readonly high: number;
}

/**
 * The first and the last job of each class in each block of slots, in one order, so that a list can skip most blocks.
 * A change only discards the bounds of its block, and the next list computes them again.
 */
export class BlockBounds {
  /** Two slots for each class. */
  readonly #blocks: (number[] | undefined)[] = [];

  private constructor(
    private readonly rows: Rows,
    private readonly includes: (slot: number) => boolean,
    readonly compare: (a: number, b: number) => number,
  ) {}

  static byOffset(rows: Rows): BlockBounds {
    return new BlockBounds(
      rows,
      () => true,
      (a, b) => rows.offset[a]! - rows.offset[b]!,
    );
  }

  static byId(rows: Rows, ids: IdIndex): BlockBounds {
    return new BlockBounds(
      rows,
      (slot) => rows.idAt[slot] !== 0,
      (a, b) => ids.compare(a, b),
    );
  }

  /** Must follow each change of a slot's state or id. */
  invalidate(slot: number): void {
    const block = Math.floor(slot / BLOCK_SLOTS);
    if (block < this.#blocks.length) this.#blocks[block] = undefined;
  }

  /** Undefined if the block has no job of these classes. */
  of(block: number, classes: readonly number[]): SlotBounds | undefined {
    const bounds = (this.#blocks[block] ??= this.#compute(block));
    let low = NONE;
    let high = NONE;
    for (const code of classes) {
      if (bounds[2 * code] === NONE) continue;
      if (low === NONE || this.compare(bounds[2 * code]!, low) < 0) low = bounds[2 * code]!;
      if (high === NONE || this.compare(bounds[2 * code + 1]!, high) > 0) high = bounds[2 * code + 1]!;
    }
    return low === NONE ? undefined : { low, high };
  }

  #compute(block: number): number[] {
    const { rows } = this;
    const bounds = Array.from({ length: 2 * (INTERNAL_CLASS + 1) }, () => NONE);
    for (let slot = block * BLOCK_SLOTS, end = Math.min(rows.end, slot + BLOCK_SLOTS); slot < end; slot++) {
      if (rows.state[slot] === FREE || !this.includes(slot)) continue;
      const at = 2 * (rows.isInternal(slot) ? INTERNAL_CLASS : reportedState(rows.state[slot]!));
      if (bounds[at] === NONE) bounds[at] = bounds[at + 1] = slot;
      else if (this.compare(slot, bounds[at + 1]!) > 0) bounds[at + 1] = slot;
      else if (this.compare(slot, bounds[at]!) < 0) bounds[at] = slot;
    }
    return bounds;
  }
}
