import { JOB_LIMITS } from '../limits.js';
import { isSameRate } from '../tenant-settings.js';
import type { TenantDefaults } from '../tenant-types.js';
import type { JournaledMap } from './journaled-map.js';

/**
 * The key `''` has the default limits, and a tenant's name its next permitted time. They share one type of journal item,
 * because a broker from before format version 11 rejects unknown types but ignores unknown keys.
 */
export interface LimitRecord extends TenantDefaults {
  /** A worker without limits has started, so they end once no worker renews them. */
  readonly isRemoved?: true;
  readonly nextAtMs?: number;
}

/** The limits of the tenants that have none of their own. Setting the same limits again renews them. */
export class DefaultLimits {
  #heldUntilMs = 0;

  constructor(private readonly records: JournaledMap<string, LimitRecord>) {}

  get current(): LimitRecord | undefined {
    return this.records.get('');
  }

  /** When a deferred removal is due. */
  get endsAtMs(): number {
    return this.current?.isRemoved === true ? this.#heldUntilMs : Infinity;
  }

  renew(nowMs: number): void {
    this.#heldUntilMs = nowMs + JOB_LIMITS.tenantDefaultsHoldMs;
  }

  /** Returns whether the limits in effect have changed. */
  set({ concurrency, rate }: TenantDefaults, nowMs: number): boolean {
    const { current } = this;
    if (isSameRate(current?.rate, rate) && current?.concurrency === concurrency) {
      this.renew(nowMs);
      return false;
    }
    if (concurrency === undefined && rate === undefined && this.#heldUntilMs > nowMs) {
      this.records.set('', { ...current, isRemoved: true });
      return false;
    }
    this.#heldUntilMs = 0;
    this.records.set('', { concurrency, rate: rate && { count: rate.count, perMs: rate.perMs } });
    return true;
  }
}
