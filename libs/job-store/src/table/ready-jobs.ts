import { JOB_LIMITS } from '../limits.js';
import { NONE, type Rows } from './rows.js';
import { SlotHeap } from './slot-heap.js';
import { goesBefore, overtakes } from './tenant.js';
import type { Tenants } from './tenants.js';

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

/** The jobs that a worker could start, by kind, priority and tenant, in the order of their turns. */
export class ReadyJobs {
  readonly internal: SlotHeap;
  /** The jobs of the unnamed tenant. */
  readonly #kinds = new Map<number, ReadyKind>();

  constructor(
    private readonly rows: Rows,
    private readonly rotation: PriorityRotation,
    private readonly tenants: Tenants,
  ) {
    this.internal = new SlotHeap(rows);
  }

  has(kind: number): boolean {
    return this.#prioritiesOf(kind) !== 0;
  }

  add(slot: number): void {
    const { rows, tenants } = this;
    if (rows.isInternal(slot)) return this.internal.add(slot);
    if (rows.tenant[slot] !== 0) return tenants.ready.add(slot, tenants.at(rows.tenant[slot]!));
    const priority = rows.priority[slot]!;
    let ready = this.#kinds.get(rows.kind[slot]!);
    if (ready === undefined) this.#kinds.set(rows.kind[slot]!, (ready = { priorities: 0, heaps: [] }));
    (ready.heaps[priority] ??= new SlotHeap(rows)).add(slot);
    ready.priorities |= 1 << priority;
  }

  remove(slot: number): void {
    const { rows, tenants } = this;
    if (rows.isInternal(slot)) return this.internal.remove(slot);
    if (rows.tenant[slot] !== 0) return tenants.ready.remove(slot, tenants.at(rows.tenant[slot]!));
    const kind = rows.kind[slot]!;
    const priority = rows.priority[slot]!;
    const ready = this.#kinds.get(kind)!;
    const heap = ready.heaps[priority]!;
    heap.remove(slot);
    if (heap.size === 0) ready.priorities &= ~(1 << priority);
    if (ready.priorities === 0 && kind !== 0) this.#kinds.delete(kind);
  }

  /** Removes and returns the job of these kinds that starts next, or returns `NONE`. */
  take(kinds: readonly number[]): number {
    let priorities = 0;
    for (const kind of kinds) priorities |= this.#prioritiesOf(kind);
    if (priorities === 0) return NONE;
    const priority = this.#choose(priorities);
    const named = this.tenants.ready;
    let best = NONE;
    let fractional = NONE;
    for (const kind of kinds) {
      best = this.#earlier(best, this.#kinds.get(kind)?.heaps[priority]?.first ?? NONE);
      if (named.size === 0) continue;
      best = this.#earlier(best, named.first(kind, priority, false));
      fractional = this.#earlier(fractional, named.first(kind, priority, true));
    }
    if (fractional !== NONE) {
      const { tenant } = this.rows;
      best = this.#earlier(best, fractional);
      const [busy, first] = [this.tenants.at(tenant[fractional]!), this.tenants.at(tenant[best]!)];
      if (overtakes(busy, first, (load) => named.countLight(kinds, priority, load))) best = fractional;
    }
    this.remove(best);
    return best;
  }

  /** The next job of each kind and priority: that of the unnamed tenant, and those of the named ones. */
  firsts(): number[] {
    const slots = [...this.#kinds.values()].flatMap(({ heaps }) => heaps.map(({ first }) => first));
    return slots.filter((slot) => slot !== NONE).concat(this.tenants.ready.firsts());
  }

  #prioritiesOf(kind: number): number {
    return (this.#kinds.get(kind)?.priorities ?? 0) | this.tenants.ready.prioritiesOf(kind);
  }

  /** The job that starts first. Either may be `NONE`. */
  #earlier(a: number, b: number): number {
    if (a === NONE || b === NONE) return a === NONE ? b : a;
    const { rank, tenant } = this.rows;
    if (tenant[a] === tenant[b]) return rank[b]! < rank[a]! ? b : a;
    return goesBefore(this.tenants.at(tenant[b]!), this.tenants.at(tenant[a]!)) ? b : a;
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
