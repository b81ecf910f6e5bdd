import { type JobDemand, JOB_LIMITS } from '@trunkline/jobs';
import { type Clock, NumberMap } from '@trunkline/kernel';
import type { JobWorker, LeaseReference, StoredQueue } from '../core/job-store.js';
import type { ClaimRequest, LeaseSource, Settlement } from '../engine-kit/leases/lease-source.js';
import type { BacklogProbe } from './backlog-probe.js';
import { type InternalJobs, ONLY_INTERNAL } from './internal-jobs.js';
import { LeasedJob, jobSettlement } from './leased-job.js';
import { PermitWait } from './permit-wait.js';
import type { SlowedTenants } from './slowed-tenants.js';
import type { SpareClaims } from './spare-claims.js';

/** After a failure, a claim that has waited this long without another one shows that the store is back. */
const RECOVERY_CLAIM_MS = 500;
/** A worker gives up its leases a little early, because its timers may be late and the server's clock may run faster. */
const TRUSTED_LEASE_SHARE = 0.97;
/** One `settle` request carries results of about this size. */
const SETTLE_BYTES_MAX = 4_194_304;
/** How long a claim waits for further internal jobs. */
const INTERNAL_CLAIM_MS = 5;

export interface JobLeasesDependencies {
  readonly clock: Clock;
  readonly stored: StoredQueue;
  readonly worker: JobWorker;
  readonly demand: Pick<JobDemand, 'kinds' | 'ignoresKeys'>;
  readonly backlog: BacklogProbe;
  /** Absent if it claims no internal jobs. */
  readonly internal?: InternalJobs | undefined;
  readonly spare?: SpareClaims | undefined;
  readonly slowed?: SlowedTenants | undefined;
  /** Makes the dispatcher claim again. */
  readonly wake: () => void;
}

/** Connects a `LeaseDispatcher` to a worker of a job store. */
export class JobLeases implements LeaseSource<LeasedJob> {
  readonly delaysReleases = true;
  readonly looksPastReleases = true;
  /** The queue's partitions, as far as they are known. */
  readonly partitions = new Set<number>();
  /** By token, the unsettled leases. Two partitions rarely issue the same token. */
  readonly #held = new NumberMap<readonly LeasedJob[]>();
  /** A revocation may overtake the response to the claim that is in flight. */
  #revokedEarly: LeaseReference[] = [];
  #claiming: AbortController | undefined;
  #hasFailed = false;
  #settling: Promise<void> | undefined;

  constructor(private readonly deps: JobLeasesDependencies) {}

  get leaseMs(): number {
    const { isLocal, leaseMs } = this.deps.worker;
    return isLocal === true ? leaseMs : leaseMs * TRUSTED_LEASE_SHARE;
  }

  get keyedLeaseMs(): number {
    const { isLocal, leaseMs, keyedLeaseMs = leaseMs } = this.deps.worker;
    return isLocal === true ? keyedLeaseMs : keyedLeaseMs * TRUSTED_LEASE_SHARE;
  }

  async claim({ count, bytes, runMax: perKeyMax }: ClaimRequest): Promise<readonly LeasedJob[]> {
    const { clock, stored, worker, demand, internal, spare, wake } = this.deps;
    const claiming = (this.#claiming = new AbortController());
    const calledMs = clock.monotonicMs();
    // The dispatcher reports a failure until a claim resolves, which on an idle queue would be never.
    const recovery = this.#hasFailed ? clock.after(RECOVERY_CLAIM_MS, () => claiming.abort()) : undefined;
    try {
      const spareClaim = spare?.giveWay();
      if (spareClaim !== undefined) await spareClaim;
      const takesInternal = internal !== undefined && internal.capacity > 0;
      const request = { ...demand, count: Math.min(count, JOB_LIMITS.batchSizeMax), bytes, perKeyMax, takesInternal };
      const { jobs: claimed, sinceMs } = await worker.claim(request, claiming.signal);
      const jobs = internal?.take(claimed) ?? claimed;
      if (jobs.length === 0 && claimed.length === request.count) await this.#claimInternal(claiming);
      if (this.#hasFailed && jobs.length === 0) await stored.stats();
      this.#hasFailed = false;
      if (jobs.length === 0) wake();
      // The bus and its engine may have different clocks.
      const grantedMs = sinceMs >= calledMs && sinceMs <= clock.monotonicMs() ? sinceMs : calledMs;
      const leases = jobs.map((job) => this.#hold(new LeasedJob(worker, job, grantedMs)));
      for (const { partition, token } of this.#revokedEarly) this.#find(partition, token)?.revoke();
      return leases;
    } catch (reason) {
      this.#hasFailed = true;
      throw reason;
    } finally {
      recovery?.cancel();
      this.#claiming = undefined;
      this.#revokedEarly = [];
      spare?.takeOver();
    }
  }

  async settle(settlements: readonly Settlement<LeasedJob>[]): Promise<void> {
    for (let start = 0, end = 0; start < settlements.length; start = end) {
      const endMax = Math.min(settlements.length, start + JOB_LIMITS.batchSizeMax);
      for (let bytes = 0; end < endMax && bytes < SETTLE_BYTES_MAX; end++)
        bytes += settlements[end]!.lease.result?.length ?? 0;
      await this.sendSettlements(settlements.slice(start, end).map(jobSettlement));
    }
    for (const { lease } of settlements) this.#drop(lease);
  }

  /** The dispatcher and the internal jobs share the one request that may be in flight. */
  sendSettlements(settlements: Parameters<JobWorker['settle']>[0]): Promise<void> {
    const send = (): Promise<void> => this.deps.worker.settle(settlements);
    const settling = (this.#settling = this.#settling?.then(send, send) ?? send());
    const clear = (): void => {
      if (this.#settling === settling) this.#settling = undefined;
    };
    settling.then(clear, clear);
    return settling;
  }

  async renew(leases: readonly LeasedJob[]): Promise<readonly LeasedJob[]> {
    const renewal = await this.deps.worker.renew(leases.map(({ partition, token }) => ({ partition, token })));
    for (const { partition, token } of renewal.revoked) this.#find(partition, token)?.revoke();
    const lost = renewal.lost.flatMap(({ partition, token }) => this.#find(partition, token) ?? []);
    for (const lease of lost) this.#drop(lease);
    return lost;
  }

  /** The dispatcher gives back a job for which this is false. */
  holds(lease: LeasedJob): boolean {
    return this.deps.slowed?.withholds(lease) !== true;
  }

  queued(lease: LeasedJob): void {
    if (!lease.hasStarted && lease.id !== undefined)
      lease.permitWait ??= new PermitWait(this.deps.clock, lease.worker, lease);
  }

  hasAvailable(): boolean {
    const { worker, demand, backlog } = this.deps;
    if (worker.hasAvailable !== undefined) return worker.hasAvailable(demand.kinds);
    backlog.refresh();
    return backlog.exists;
  }

  hasSuccessor(lease: LeasedJob): boolean {
    return this.deps.worker.hasSuccessor?.(lease) === true;
  }

  revoke(partition: number, token: number): void {
    const lease = this.#find(partition, token);
    if (lease !== undefined) lease.revoke();
    else if (this.#claiming !== undefined && this.#revokedEarly.push({ partition, token }) > JOB_LIMITS.batchSizeMax)
      this.#revokedEarly = []; // The next renewal reports them again.
  }

  /** Ends the claim that is in flight. */
  interrupt(): void {
    this.#claiming?.abort();
  }

  /** Many schedules fall due together, and a claim for the free slots takes only a few. */
  async #claimInternal(claiming: AbortController): Promise<void> {
    const { clock, worker, internal } = this.deps;
    if (internal === undefined || internal.capacity === 0 || worker.isLocal === true || claiming.signal.aborted) return;
    const timer = clock.after(INTERNAL_CLAIM_MS, () => claiming.abort());
    try {
      internal.take((await worker.claim({ ...ONLY_INTERNAL, count: internal.capacity }, claiming.signal)).jobs);
    } finally {
      timer.cancel();
    }
  }

  #hold(lease: LeasedJob): LeasedJob {
    this.partitions.add(lease.partition);
    const others = this.#held.get(lease.token);
    this.#held.set(lease.token, others === undefined ? [lease] : [...others, lease]);
    return lease;
  }

  #find(partition: number, token: number): LeasedJob | undefined {
    return this.#held.get(token)?.find((lease) => lease.partition === partition);
  }

  #drop(lease: LeasedJob): void {
    lease.permitWait?.cancel();
    const others = this.#held.get(lease.token)?.filter((each) => each !== lease) ?? [];
    if (others.length === 0) this.#held.delete(lease.token);
    else this.#held.set(lease.token, others);
  }
}
