import type { JobClaim, Now } from '@trunkline/job-store';
import type { Timer } from '@trunkline/kernel';
import type { JobOperations, JobPartition, LeasedJob } from '../jobs/job-partition.js';
import { fetchAllowanceBytes } from '../quotas/fetch-allowance.js';
import { requireJobRights } from '../authorization/job-rights.js';
import type { JobCall } from './job-call.js';

/** What a claim has got. */
export interface Grant {
  readonly leases: readonly LeasedJob[];
  readonly isAvailable: boolean;
  /** On the monotonic clock. */
  readonly atMs: number;
}

interface Parked {
  readonly call: JobCall;
  readonly claim: JobClaim;
  /** Equal for claims of the same kinds. */
  readonly kindsKey: string;
  readonly resolve: (grant: Grant) => void;
  readonly reject: (reason: unknown) => void;
  /** Set while its client is over a quota. */
  timer: Timer | undefined;
  readonly retry: () => void;
}

const NO_GRANT: Grant = { leases: [], isAvailable: false, atMs: 0 };
/** What a lease adds to a response, apart from its key and value. */
const LEASE_BYTES = 128;

/** The claims that wait for a job of a partition. The one that has waited longest is served first. */
export class ParkedClaims {
  readonly #parked = new Set<Parked>();
  #isServing = false;

  constructor(private readonly jobs: JobPartition) {}

  /** Resolves with the leases, which are not committed yet. There are none after a cancellation. */
  claim(call: JobCall, claim: JobClaim, waits: boolean): Promise<Grant> {
    return new Promise((resolve, reject) => {
      if (call.isCancelled) return resolve(NO_GRANT);
      const giveUp = (): void => void (this.#remove(parked) && resolve(NO_GRANT));
      const retry = (): void =>
        this.#run([parked], (jobs, now) => {
          // A claim that does not wait is still held while its client may not have records, or the client would spin.
          if (!this.#offer(parked, jobs, now) && !waits) giveUp();
        });
      const parked: Parked = {
        call,
        claim,
        kindsKey: JSON.stringify([claim.kinds, claim.takesInternal]),
        resolve,
        reject,
        timer: undefined,
        retry,
      };
      this.#parked.add(parked);
      call.onCancel = giveUp;
      retry();
    });
  }

  /** Grants leases synchronously, so that those of a new job are replicated together with it. */
  serve(): void {
    if (this.#parked.size === 0 || this.#isServing) return;
    this.#isServing = true;
    this.#run(this.#parked, (jobs, now) => {
      this.#isServing = false;
      const exhausted = new Set<string>();
      for (const parked of this.#parked) {
        if (parked.call.session.isSilent) continue; // It would keep its jobs for a whole lease without starting them.
        if (!exhausted.has(parked.kindsKey) && !this.#offer(parked, jobs, now)) exhausted.add(parked.kindsKey);
      }
    });
  }

  /** Rejects the claims that have lost their rights, so that an idle worker learns of that. */
  reauthorize(): void {
    for (const parked of this.#parked) this.#authorize(parked);
  }

  fail(reason: unknown): void {
    this.#fail(this.#parked, reason);
  }

  #run(affected: Iterable<Parked>, operation: (jobs: JobOperations, now: Now) => void): void {
    try {
      const running = this.jobs.run(operation);
      if (running instanceof Promise) running.catch((reason: unknown) => this.#fail(affected, reason));
    } catch (reason) {
      this.#fail(affected, reason);
    }
  }

  /** Returns false if there is no job of the claim's kinds. */
  #offer(parked: Parked, jobs: JobOperations, now: Now): boolean {
    const { call, claim } = parked;
    if (!this.#parked.has(parked)) return true;
    if (!jobs.hasAvailable(claim.kinds, claim.takesInternal)) return false;
    const { quotas, clock } = call.components;
    const budget = call.session.budgets.claims;
    const bytes = Math.min(claim.bytes, budget.leftBytes, fetchAllowanceBytes(quotas, call.context));
    if (!this.#authorize(parked)) return true;
    if (budget.isSpent) budget.whenFree(parked.retry);
    else if (bytes === 0) {
      parked.timer?.cancel();
      parked.timer = clock.after(Math.max(1, call.throttleMs), parked.retry);
    } else {
      const leases = claim.count === 0 ? [] : jobs.claim({ ...claim, bytes }, now);
      if (claim.count > 0 && leases.length === 0) return false;
      this.#remove(parked);
      call.hold(
        budget,
        leases.reduce((sum, lease) => sum + LEASE_BYTES + lease.bytes, 0),
      );
      parked.resolve({ leases, isAvailable: true, atMs: clock.monotonicMs() });
    }
    return true;
  }

  /** Rejects the claim and returns false if its rights have been revoked since it arrived. */
  #authorize(parked: Parked): boolean {
    try {
      requireJobRights(parked.call.body, parked.call.context.access);
      return true;
    } catch (reason) {
      this.#fail([parked], reason);
      return false;
    }
  }

  #fail(affected: Iterable<Parked>, reason: unknown): void {
    if (affected === this.#parked) this.#isServing = false;
    for (const parked of affected) if (this.#remove(parked)) parked.reject(reason);
  }

  #remove(parked: Parked): boolean {
    parked.timer?.cancel();
    parked.call.session.budgets.claims.forget(parked.retry);
    return this.#parked.delete(parked);
  }
}
