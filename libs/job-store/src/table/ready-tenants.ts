import { NONE, type Rows } from './rows.js';
import { SlotHeap } from './slot-heap.js';
import { TenantHeap } from './tenant-heap.js';
import type { LightTenants, Tenant, TenantJobs } from './tenant.js';

interface EligibleKind {
  /** Bit `p` is set if priority `p` has an eligible tenant with a job. */
  priorities: number;
  /** By `heapIndex`. */
  readonly heaps: TenantHeap[];
}

const PRIORITY_BITS = 32;
/** Bounds the cost of a queue's stats. Tenants take turns, so beyond this number they are a sample. */
const FIRSTS_MAX = 100;

/**
 * The ready jobs of named tenants. Only eligible tenants are in a heap, so the others cost nothing to skip. Tenants with a
 * *fractional* load, above 0 and below 1, have heaps of their own, because only they can overtake a tenant without leases.
 */
export class ReadyTenants {
  /** The number of `TenantJobs`. */
  size = 0;
  readonly #kinds = new Map<number, EligibleKind>();

  constructor(private readonly rows: Rows) {}

  /** A bit for each priority in which this kind has a job that can start. */
  prioritiesOf(kind: number): number {
    return this.size === 0 ? 0 : (this.#kinds.get(kind)?.priorities ?? 0);
  }

  /** The next job of the first tenant with or without a fractional load, or `NONE`. */
  first(kind: number, priority: number, isFractional: boolean): number {
    return this.#kinds.get(kind)?.heaps[heapIndex(priority, isFractional)]?.first?.slots.first ?? NONE;
  }

  /** A tenant counts once for each of the kinds in which it has a job. `load` is at most 1. */
  countLight(kinds: readonly number[], priority: number, load: number): LightTenants {
    let [idle, leased] = [0, 0];
    for (const kind of kinds) {
      const heaps = this.#kinds.get(kind)?.heaps ?? [];
      const [whole, fractional] = [heaps[heapIndex(priority, false)], heaps[heapIndex(priority, true)]];
      idle += whole?.idle ?? 0;
      if (whole !== undefined) leased += whole.size - whole.idle;
      if (fractional !== undefined) leased += fractional.size - fractional.countBelow(load);
    }
    return { idle, leased };
  }

  /** The next job of each eligible tenant, for each kind and priority. */
  firsts(): number[] {
    const heaps = [...this.#kinds.values()].flatMap((kind) => kind.heaps);
    return heaps.flatMap((heap) => heap.top(FIRSTS_MAX).map(({ slots }) => slots.first));
  }

  add(slot: number, tenant: Tenant): void {
    const kind = this.rows.kind[slot]!;
    const priority = this.rows.priority[slot]!;
    let jobs = tenant.ready.get(kind * PRIORITY_BITS + priority);
    if (jobs === undefined) {
      jobs = { tenant, kind, priority, slots: new SlotHeap(this.rows), isFractional: false, handle: NONE };
      tenant.ready.set(kind * PRIORITY_BITS + priority, jobs);
      this.size += 1;
      if (tenant.isEligible) this.#put(jobs);
    }
    jobs.slots.add(slot);
  }

  remove(slot: number, tenant: Tenant): void {
    const key = this.rows.kind[slot]! * PRIORITY_BITS + this.rows.priority[slot]!;
    const jobs = tenant.ready.get(key)!;
    jobs.slots.remove(slot);
    if (jobs.slots.size > 0) return;
    tenant.ready.delete(key);
    this.size -= 1;
    this.#withdraw(jobs);
  }

  /** Must follow each change of a tenant's eligibility, load or pass. */
  reorder(tenant: Tenant): void {
    for (const jobs of tenant.ready.values()) {
      if (tenant.isEligible) this.#put(jobs);
      else this.#withdraw(jobs);
    }
  }

  #put(jobs: TenantJobs): void {
    const isFractional = jobs.tenant.load > 0 && jobs.tenant.load < 1;
    if (isFractional !== jobs.isFractional) this.#withdraw(jobs);
    jobs.isFractional = isFractional;
    let kind = this.#kinds.get(jobs.kind);
    if (kind === undefined) this.#kinds.set(jobs.kind, (kind = { priorities: 0, heaps: [] }));
    (kind.heaps[heapIndex(jobs.priority, isFractional)] ??= new TenantHeap()).put(jobs);
    kind.priorities |= 1 << jobs.priority;
  }

  #withdraw(jobs: TenantJobs): void {
    if (jobs.handle === NONE) return;
    const kind = this.#kinds.get(jobs.kind)!;
    const heap = kind.heaps[heapIndex(jobs.priority, jobs.isFractional)]!;
    heap.remove(jobs);
    const other = kind.heaps[heapIndex(jobs.priority, !jobs.isFractional)];
    if (heap.size + (other?.size ?? 0) === 0) kind.priorities &= ~(1 << jobs.priority);
    if (kind.priorities === 0 && jobs.kind !== 0) this.#kinds.delete(jobs.kind);
  }
}

function heapIndex(priority: number, isFractional: boolean): number {
  return 2 * priority + Number(isFractional);
}
