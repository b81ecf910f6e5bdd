import { JOB_LIMITS } from '../limits.js';
import { NONE, type Rows } from './rows.js';
import { SlotHeap } from './slot-heap.js';

/** Where the rotation among priorities stands. */
export interface PriorityRotation {
  /** The picks since a lower priority's last one, counted while one was waiting. */
  higherPicks: number;
  lastLowerPriority: number;
}

interface ReadyKind {
  /** Bit `p` is set if priority `p` has a job. */
  priorities: number;
  readonly heaps: SlotHeap[];
}

/** The jobs that a worker could start, by kind and priority, in the order of their turns. */
export class ReadyJobs {
  readonly #kinds = new Map<number, ReadyKind>();

  constructor(
    private readonly rows: Rows,
    private readonly rotation: PriorityRotation,
  ) {}

  has(kind: number): boolean {
    return (this.#kinds.get(kind)?.priorities ?? 0) !== 0;
  }

  add(slot: number): void {
    const { rows } = this;
    const priority = rows.priority[slot]!;
    let ready = this.#kinds.get(rows.kind[slot]!);
    if (ready === undefined) this.#kinds.set(rows.kind[slot]!, (ready = { priorities: 0, heaps: [] }));
    (ready.heaps[priority] ??= new SlotHeap(rows)).add(slot);
    ready.priorities |= 1 << priority;
  }

  remove(slot: number): void {
    const kind = this.rows.kind[slot]!;
    const priority = this.rows.priority[slot]!;
    const ready = this.#kinds.get(kind)!;
    const heap = ready.heaps[priority]!;
    heap.remove(slot);
    if (heap.size === 0) ready.priorities &= ~(1 << priority);
    if (ready.priorities === 0 && kind !== 0) this.#kinds.delete(kind);
  }

  /** Removes and returns the job of these kinds that starts next, or returns `NONE`. */
  take(kinds: readonly number[]): number {
    let priorities = 0;
    for (const kind of kinds) priorities |= this.#kinds.get(kind)?.priorities ?? 0;
    if (priorities === 0) return NONE;
    const priority = this.#choose(priorities);
    const { rank } = this.rows;
    let best = NONE;
    for (const kind of kinds) {
      const first = this.#kinds.get(kind)?.heaps[priority]?.first ?? NONE;
      if (first !== NONE && (best === NONE || rank[first]! < rank[best]!)) best = first;
    }
    this.remove(best);
    return best;
  }

  /** The next job of each kind and priority. */
  firsts(): number[] {
    const slots = [...this.#kinds.values()].flatMap(({ heaps }) => heaps.map(({ first }) => first));
    return slots.filter((slot) => slot !== NONE);
  }

  #choose(priorities: number): number {
    const { rotation } = this;
    const lower = priorities & (priorities - 1);
    if (lower === 0 || ++rotation.higherPicks < JOB_LIMITS.lowerPriorityEvery) return lowestBit(priorities);
    rotation.higherPicks = 0;
    rotation.lastLowerPriority = lowestBit(lower & (-2 << rotation.lastLowerPriority) || lower);
    return rotation.lastLowerPriority;
  }
}

function lowestBit(bits: number): number {
  return 31 - Math.clz32(bits & -bits);
}
