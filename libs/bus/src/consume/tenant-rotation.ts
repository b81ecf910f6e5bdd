import { type SendOrder, countEarlier } from './send-order.js';

export interface Waiter extends SendOrder {
  readonly tenant: string;
  readonly wake: () => void;
}

/** Waiting messages in a weighted round-robin among their tenants, and in send order within each. */
export class TenantRotation {
  size = 0;
  /** The first tenant is being served. */
  readonly #byTenant = new Map<string, Waiter[]>();
  #served = { tenant: '', count: 0 };

  constructor(private readonly weightOf: (tenant: string) => number) {}

  /** How many would be served before a job, if all weights were equal. `postponed` earlier ones of its tenant are not here. */
  aheadOf(tenant: string, order: SendOrder, postponed: number): number {
    const own = countEarlier(this.#byTenant.get(tenant) ?? [], order);
    let ahead = own;
    for (const [name, { length }] of this.#byTenant) if (name !== tenant) ahead += Math.min(length, own + postponed);
    return ahead;
  }

  add(waiter: Waiter): void {
    const waiters = this.#byTenant.get(waiter.tenant) ?? [];
    this.#byTenant.set(waiter.tenant, waiters);
    waiters.splice(countEarlier(waiters, waiter), 0, waiter);
    this.size += 1;
  }

  delete(waiter: Waiter): void {
    const waiters = this.#byTenant.get(waiter.tenant) ?? [];
    const at = waiters.indexOf(waiter);
    if (at < 0) return;
    waiters.splice(at, 1);
    this.size -= 1;
    if (waiters.length === 0) this.#byTenant.delete(waiter.tenant);
  }

  /** It must not be empty. */
  take(): Waiter {
    const [tenant, waiters] = this.#byTenant.entries().next().value!;
    const waiter = waiters.shift()!;
    this.size -= 1;
    const count = this.#served.tenant === tenant ? this.#served.count + 1 : 1;
    const continues = waiters.length > 0 && this.#byTenant.size > 1 && count < this.weightOf(tenant);
    this.#served = { tenant, count: continues ? count : 0 };
    if (!continues) this.#byTenant.delete(tenant);
    if (waiters.length > 0) this.#byTenant.set(tenant, waiters);
    return waiter;
  }
}
