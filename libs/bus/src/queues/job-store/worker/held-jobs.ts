import { NumberMap, bytesEqual } from '@trunkline/kernel';
import { positionOf } from '../../../core/messages/log-position.js';
import type { LeasedJob } from './leased-job.js';

/** The leases of a worker whose settlements the store has not confirmed. */
export class HeldJobs {
  /** Two partitions rarely issue the same token. */
  readonly #byToken = new NumberMap<readonly LeasedJob[]>();

  add(lease: LeasedJob): void {
    const others = this.#byToken.get(lease.token);
    this.#byToken.set(lease.token, others === undefined ? [lease] : [...others, lease]);
  }

  find(partition: number, token: number): LeasedJob | undefined {
    return this.#byToken.get(token)?.find((lease) => lease.partition === partition);
  }

  delete(lease: LeasedJob): void {
    const others = this.#byToken.get(lease.token)?.filter((each) => each !== lease) ?? [];
    if (others.length === 0) this.#byToken.delete(lease.token);
    else this.#byToken.set(lease.token, others);
  }

  /**
   * A claim can return a job whose lease expired while it ran here. That run continues under the new lease, instead of
   * being repeated. Returns the claim's other leases.
   */
  resumeRuns(granted: readonly LeasedJob[]): readonly LeasedJob[] {
    if (!granted.some(hasExpiredBefore)) return granted;
    const resumable = this.#byToken.values().flat().filter(isResumable);
    const runs = new Map(resumable.map((run) => [identityOf(run), run]));
    const resumedKeys: Uint8Array[] = [];
    return granted.filter((lease) => {
      const { key } = lease.delivery;
      const run = hasExpiredBefore(lease) ? runs.get(identityOf(lease)) : undefined;
      if (run === undefined) {
        // The resumed run may yet fail, so the later jobs of its key must wait in the store.
        lease.isWithheld ||= key !== null && resumedKeys.some((other) => bytesEqual(other, key));
        return true;
      }
      this.delete(run);
      run.token = lease.token;
      this.add(run);
      if (key !== null) resumedKeys.push(key);
      return false;
    });
  }
}

function hasExpiredBefore({ delivery }: LeasedJob): boolean {
  return delivery.repeatReason === 'lease-expired';
}

/** A job that was released or is to be retried has to start again. */
function isResumable({ hasStarted, isSettling, outcome }: LeasedJob): boolean {
  return hasStarted && (!isSettling || outcome !== undefined);
}

/** Offsets repeat in a queue that has been recreated or has lost data. */
function identityOf({ delivery }: LeasedJob): string {
  return `${positionOf(delivery)} ${delivery.timestampMs}`;
}
