import type { Clock } from '@trunkline/kernel';
import { nameInHeaders } from '../../../core/jobs/job-names.js';
import type { LeasedJob } from './leased-job.js';

/** Longer than a worker keeps a job that it has leased ahead. */
const REMEMBERED_MS = 60_000;

/** The tenants that a worker has slowed. Their jobs that it had already leased must not start either. */
export class SlowedTenants {
  /** When the store confirmed each wait, on the monotonic clock, oldest first. Infinite until then. */
  readonly #storedAtMs = new Map<string, number>();

  constructor(private readonly clock: Clock) {}

  /** Runs `store`, which makes the tenant wait. */
  async slow<T>(tenant: string, store: () => Promise<T>): Promise<T> {
    this.#storedAtMs.set(tenant, Infinity);
    try {
      return await store();
    } finally {
      const nowMs = this.clock.monotonicMs();
      this.#storedAtMs.delete(tenant);
      this.#storedAtMs.set(tenant, nowMs);
      for (const [name, atMs] of this.#storedAtMs) {
        if (atMs === Infinity) continue;
        if (atMs > nowMs - REMEMBERED_MS) break;
        this.#storedAtMs.delete(name);
      }
    }
  }

  /** Whether the job was leased before the store knew that its tenant must wait. */
  withholds({ delivery, sinceMs }: LeasedJob): boolean {
    const tenant = this.#storedAtMs.size === 0 ? undefined : nameInHeaders(delivery.headers, 'tenant');
    return tenant !== undefined && sinceMs < (this.#storedAtMs.get(tenant) ?? -Infinity);
  }
}
