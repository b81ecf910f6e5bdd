import type { BusContext } from '../core/context.js';
import type { EngineQueue } from '../core/port/job-store.js';

const REFRESH_MS = 5_000;
/** With `REFRESH_MS`, it also bounds the requests. */
const TENANTS_MAX = 500;

interface KnownWeight {
  weight: number;
  refreshAtMs: number;
}

/** A cache of the stored weights of one queue's tenants. */
export class TenantWeights {
  readonly #known = new Map<string, KnownWeight>();
  #queue: EngineQueue | undefined;

  constructor(private readonly deps: Pick<BusContext, 'engine' | 'clock'>) {}

  /** Returns the last known weight, or 1, and refreshes it in the background. */
  readonly of = (channel: string, tenant: string): number => {
    if (tenant === '' || !(this.#known.has(tenant) || this.#makeSpace())) return 1;
    const known = this.#known.get(tenant) ?? { weight: 1, refreshAtMs: -Infinity };
    if (known.refreshAtMs <= this.deps.clock.monotonicMs()) void this.#refresh(channel, tenant, known);
    return known.weight;
  };

  /** Drops the tenant that was read longest ago if necessary, unless that was recently. */
  #makeSpace(): boolean {
    if (this.#known.size < TENANTS_MAX) return true;
    const [tenant, { refreshAtMs }] = this.#known.entries().next().value!;
    return refreshAtMs <= this.deps.clock.monotonicMs() && this.#known.delete(tenant);
  }

  async #refresh(channel: string, tenant: string, known: KnownWeight): Promise<void> {
    known.refreshAtMs = Infinity;
    this.#known.delete(tenant);
    this.#known.set(tenant, known);
    try {
      this.#queue ??= await this.deps.engine.capabilities.jobs?.find(channel);
      known.weight = (await this.#queue?.tenants.get(tenant))?.settings.weight ?? 1;
    } catch {
      // The worker's claims report an outage.
    }
    known.refreshAtMs = this.deps.clock.monotonicMs() + REFRESH_MS;
  }
}
