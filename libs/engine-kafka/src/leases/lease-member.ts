import type { Lease, LeaseDispatcher, LeaseSource } from '@trunkline/bus/engine';

/** A member of a share group, as the source of a lease subscription. */
export interface LeaseMember<L extends Lease> extends LeaseSource<L> {
  /** Why the member cannot consume at the moment. */
  readonly lastError: string | undefined;
  /** How long one of its jobs has blocked others in a way that only the member can see. */
  readonly stalledMs?: number;
  /** Resolves once every message published afterwards will be delivered. */
  ready(): Promise<void>;
  /** Gives back the jobs that the member still holds, and leaves the group. Never rejects. */
  close(): Promise<void>;
}

/** Receives the jobs, lost leases and wake-ups that a member reports between the dispatcher's calls. */
export type LeaseSink<L extends Lease> = Pick<LeaseDispatcher<L>, 'offer' | 'lose' | 'wake'>;
