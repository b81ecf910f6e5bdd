import { NONE, type Rows, copied } from './rows.js';

/** A binary min-heap of slots, by `rank` and then by `order`. A slot is in at most one heap. */
export class SlotHeap {
  size = 0;
  #slots = new Int32Array(4);

  constructor(private readonly rows: Rows) {}

  /** `NONE` if it is empty. */
  get first(): number {
    return this.size === 0 ? NONE : this.#slots[0]!;
  }

  add(slot: number): void {
    if (this.size === this.#slots.length) this.#slots = copied(this.#slots, new Int32Array(2 * this.size));
    this.#siftUp(slot, this.size++);
  }

  remove(slot: number): void {
    const { heapIndex } = this.rows;
    const slots = this.#slots;
    let hole = heapIndex[slot]!;
    heapIndex[slot] = NONE;
    const last = slots[--this.size]!;
    if (last === slot) return;
    // The last slot usually belongs at the bottom, so moving the hole there first halves the comparisons.
    for (let child = 2 * hole + 1; child < this.size; child = 2 * hole + 1) {
      if (child + 1 < this.size && this.#precedes(slots[child + 1]!, slots[child]!)) child += 1;
      heapIndex[(slots[hole] = slots[child]!)] = hole;
      hole = child;
    }
    this.#siftUp(last, hole);
  }

  #siftUp(slot: number, from: number): void {
    const { heapIndex } = this.rows;
    const slots = this.#slots;
    let hole = from;
    for (let parent = (hole - 1) >> 1; hole > 0 && this.#precedes(slot, slots[parent]!); parent = (hole - 1) >> 1) {
      heapIndex[(slots[hole] = slots[parent]!)] = hole;
      hole = parent;
    }
    slots[hole] = slot;
    heapIndex[slot] = hole;
  }

  #precedes(a: number, b: number): boolean {
    const { rank, order } = this.rows;
    return rank[a] === rank[b] ? order[a]! < order[b]! : rank[a]! < rank[b]!;
  }
}
