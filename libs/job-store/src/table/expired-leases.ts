import { JOB_LIMITS } from '../limits.js';
import type { Details, ExpiredLease, Lease } from './rows.js';

/** Finds the jobs of the leases in `Details.expired` by token. */
export class ExpiredLeases {
  readonly #slots = new Map<number, number>();

  get size(): number {
    return this.#slots.size;
  }

  slotOf(token: number): number | undefined {
    return this.#slots.get(token);
  }

  add(details: Details, { slot, token, worker, claim, leaseMs, isPurged }: Lease): void {
    const lease: ExpiredLease = { token, worker, claim, leaseMs, isPurged, isSuperseded: false };
    (details.expired ??= []).push(lease);
    this.#slots.set(token, slot);
    if (details.expired.length > JOB_LIMITS.expiredLeasesMax) this.delete(details, details.expired[0]!.token);
  }

  /** Indexes the leases that a replay has read. */
  restore({ expired = [] }: Details, slot: number): void {
    for (const { token } of expired) this.#slots.set(token, slot);
  }

  delete(details: Details, token: number): void {
    const others = details.expired!.filter((lease) => lease.token !== token);
    details.expired = others.length === 0 ? undefined : others;
    this.#slots.delete(token);
  }

  clear(details: Details | undefined): void {
    if (details?.expired === undefined) return;
    for (const { token } of details.expired) this.#slots.delete(token);
    details.expired = undefined;
  }
}
