import type { ClaimRequest, Delivery, Lease, LeaseSource, Settlement } from '@trunkline/bus/engine';
import type { Clock } from '@trunkline/kernel';

export interface ModelLease extends Lease {
  readonly job: ModelJob;
  expiresMs: number;
}

export interface ModelJob {
  readonly key: string | undefined;
  delivery: Delivery;
  lease: ModelLease | undefined;
  dueMs: number;
}

/** How one member reaches the store. */
export interface ModelLink {
  /** The delay of each request and each response. */
  latencyMs(): number;
  /** Whether a request or a response is lost. Its call then rejects. */
  isLost(operation: 'claim' | 'settle' | 'renew'): boolean;
}

/** The simplest store that keeps the `LeaseSource` contract, with runs and expiry. Every claim scans all jobs. */
export class ModelLeaseStore {
  /** The unfinished jobs, in offset order. */
  readonly jobs = new Set<ModelJob>();
  readonly requests: ClaimRequest[] = [];
  /** The settlements that were applied. */
  readonly settled: Settlement<ModelLease>[] = [];
  #nextOffset = 0;

  constructor(
    private readonly clock: Clock,
    readonly leaseMs: number,
  ) {}

  get leased(): number {
    return [...this.jobs].filter(({ lease }) => lease !== undefined).length;
  }

  add(key?: string, fields: Partial<Delivery> = {}): ModelJob {
    const delivery: Delivery = {
      channel: 'jobs',
      partition: 0,
      offset: this.#nextOffset++,
      key: key === undefined ? null : Buffer.from(key),
      value: null,
      headers: new Map(),
      timestampMs: 0,
      attempt: 1,
      ...fields,
    };
    const job: ModelJob = { key, delivery, lease: undefined, dueMs: 0 };
    this.jobs.add(job);
    return job;
  }

  source(link: ModelLink): LeaseSource<ModelLease> {
    const travel = async (operation: 'claim' | 'settle' | 'renew'): Promise<void> => {
      await new Promise<void>((resolve) => this.clock.after(link.latencyMs(), resolve));
      if (link.isLost(operation)) throw new Error('connection lost');
    };
    const call = async <T>(operation: 'claim' | 'settle' | 'renew', apply: () => T): Promise<T> => {
      await travel(operation);
      this.#expire();
      const result = apply();
      await travel(operation);
      return result;
    };
    return {
      leaseMs: this.leaseMs,
      claim: (request) => call('claim', () => this.#claim(request)),
      settle: (settlements) => call('settle', () => settlements.forEach((each) => this.#settle(each))),
      renew: (leases) => call('renew', () => leases.filter((lease) => !this.#renew(lease))),
    };
  }

  #expire(): void {
    const nowMs = this.clock.monotonicMs();
    for (const { lease } of this.jobs)
      if (lease !== undefined && lease.expiresMs <= nowMs) this.#settle({ kind: 'expire', lease });
  }

  #claim(request: ClaimRequest): ModelLease[] {
    this.requests.push(request);
    const nowMs = this.clock.monotonicMs();
    const leases: ModelLease[] = [];
    const runs = new Map<string | undefined, number>();
    for (const { key, lease } of this.jobs) if (lease !== undefined) runs.set(key, Infinity);
    let bytes = 0;
    for (const job of this.jobs) {
      if (leases.length === request.count || bytes >= request.bytes) break;
      const length = job.key === undefined ? 0 : (runs.get(job.key) ?? 0);
      const isAvailable = job.lease === undefined && job.dueMs <= nowMs && length < request.runMax;
      runs.set(job.key, isAvailable ? length + 1 : Infinity);
      if (!isAvailable) continue;
      job.lease = { job, delivery: job.delivery, expiresMs: nowMs + this.leaseMs };
      bytes += job.delivery.value?.byteLength ?? 0;
      leases.push(job.lease);
    }
    return leases;
  }

  #settle(settlement: Settlement<ModelLease>): void {
    const { job, delivery } = settlement.lease;
    if (job.lease !== settlement.lease) return;
    job.lease = undefined;
    this.settled.push(settlement);
    if (settlement.kind === 'accept') this.jobs.delete(job);
    if (settlement.kind === 'expire') job.delivery = { ...delivery, crashes: (delivery.crashes ?? 0) + 1 };
    if (settlement.kind === 'release') job.dueMs = this.clock.monotonicMs() + (settlement.delayMs ?? 0);
    if (settlement.kind !== 'retry') return;
    const { attempt, failures, delayMs } = settlement;
    job.delivery = { ...delivery, attempt, crashes: 0, ...(failures !== undefined && { failures }) };
    job.dueMs = this.clock.monotonicMs() + delayMs;
  }

  #renew(lease: ModelLease): boolean {
    if (lease.job.lease !== lease) return false;
    lease.expiresMs = this.clock.monotonicMs() + this.leaseMs;
    return true;
  }
}
