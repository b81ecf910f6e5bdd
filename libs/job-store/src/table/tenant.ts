import { utf8 } from '@trunkline/kernel';
import type { TenantInfo, TenantSettings } from '../tenant-types.js';
import { type KeySalt, saltOf } from './hashes.js';
import { sortKeyOf } from './name-order.js';
import { DELAYED, NONE, RETRYING, RUNNING, WAITING } from './rows.js';
import type { SlotHeap } from './slot-heap.js';

/** The ready jobs of one named tenant, kind and priority. */
export interface TenantJobs {
  readonly tenant: Tenant;
  readonly kind: number;
  readonly priority: number;
  readonly slots: SlotHeap;
  /** Belongs to `ReadyTenants`: which of its two heaps has this item. */
  isFractional: boolean;
  /** Belongs to `TenantHeap`. `NONE` while it is in none. */
  handle: number;
}

/** What the scheduler knows of a tenant. Only its settings and `nextAtMs` are journaled. */
export class Tenant {
  /** Its leases, divided by its weight. */
  load = 0;
  pass = 0;
  readonly sortKey: string;
  isEligible = true;
  leases = 0;
  /** Its leased jobs that wait in their worker for a permit. */
  waiters = 0;
  unfinished = 0;
  /** The rows that refer to it, including those of finished jobs. */
  uses = 0;
  /** Its rate permits no lease before this time. */
  nextAtMs = 0;
  /** The `nextAtMs` that was last passed to the journal. */
  journaledAtMs = 0;
  /** When time next changes it. It is in the heap of timers unless this is 0. */
  wakeAtMs = 0;
  heapIndex = NONE;
  settings: TenantSettings | undefined;
  /** By the codes of the unfinished states. */
  readonly counts = [0, 0, 0, 0];
  /** Belongs to `ReadyTenants`. */
  readonly ready = new Map<number, TenantJobs>();
  /** The UTF-8 of its name. */
  readonly bytes: Uint8Array;
  readonly salt: KeySalt;

  constructor(
    readonly name: string,
    readonly number: number,
  ) {
    this.sortKey = sortKeyOf(name);
    this.bytes = new Uint8Array(utf8(name));
    this.salt = saltOf(this.bytes);
  }

  get isKnown(): boolean {
    return this.unfinished + this.leases > 0 || this.settings !== undefined;
  }

  describe(): TenantInfo {
    const { name, counts, settings = {} } = this;
    const [delayed, waiting] = [counts[DELAYED]!, counts[WAITING]!];
    return { name, counts: { delayed, waiting, running: counts[RUNNING]!, retrying: counts[RETRYING]! }, settings };
  }
}

export function goesBefore(a: Tenant, b: Tenant): boolean {
  if (a.load !== b.load) return a.load < b.load;
  return a.pass === b.pass ? a.sortKey < b.sortKey : a.pass < b.pass;
}

/** The named tenants that compete for a job, without those whose load is above 0 and below a given one. */
export interface LightTenants {
  readonly idle: number;
  readonly leased: number;
}

/**
 * Whether a tenant that has leases gets the next one, although `first` has none. By load alone, every tenant would hold
 * one lease before any had two, whatever their weights. So `busy` is compared with the light tenants together, as if each
 * had the weight of `first`. It wins if its load is below theirs. If it is so only after their next lease, the passes
 * decide. That never applies between tenants of equal weight.
 */
export function overtakes(busy: Tenant, first: Tenant, countLight: (load: number) => LightTenants): boolean {
  const weight = first.settings?.weight ?? 1;
  if (first.load > 0 || busy.load >= 1 / weight) return false;
  const { idle, leased } = countLight(1 / weight);
  const total = (idle + leased + (first.name === '' ? 1 : 0)) * weight;
  return busy.load < (busy.pass < first.pass ? leased + 1 : leased) / total;
}
