import { positionOf } from '../../core/messages/log-position.js';
import type { HeldLease } from './held-leases.js';
import type { Lease, LeaseSource } from './lease-source.js';

/** How long a handler may take to react to its aborted signal before health reports it. */
const REACTION_MS = 1_000;

/** The limits that keep a member from starting messages that are available. */
export interface ReachedLimits {
  /** Running messages use up the concurrency or the bytes, or a suspect needs the member for itself. */
  readonly running: boolean;
  /** No further lease may be held. */
  readonly held: boolean;
  /** No further message may wait for an event. */
  readonly queued: boolean;
}

/** Why a member's messages wait. */
export interface Stall {
  /** The longest time for which a message has blocked others: later ones with its key, or all if no claim is possible. */
  readonly stalledMs: number;
  readonly notice: string | undefined;
  readonly failure: string | undefined;
}

/** `all` are the member's leases, and its deliveries that still run without one. */
export function findStall<L extends Lease>(
  all: readonly HeldLease<L>[],
  limits: ReachedLimits,
  source: Pick<LeaseSource<L>, 'hasSuccessor'>,
  nowMs: number,
): Stall {
  const blocksOthers = ({ state, hasSuccessor, isSelective, lease }: HeldLease<L>): boolean => {
    if (state === 'running') return limits.running || hasSuccessor || source.hasSuccessor?.(lease) === true;
    if (state === 'ended') return limits.running;
    if (state === 'queued') return limits.queued && isSelective;
    return state === 'blocked' || (state === 'delayed' && limits.held);
  };
  const blocking = all.filter(blocksOthers);
  const queued = blocking.filter(({ state }) => state === 'queued').length;
  const blocked = blocking.find(({ state, sinceMs }) => state === 'blocked' && nowMs - sinceMs >= REACTION_MS);
  return {
    stalledMs: nowMs - blocking.reduce((earliest, { sinceMs }) => Math.min(earliest, sinceMs), nowMs),
    notice:
      queued === 0
        ? undefined
        : `${queued} jobs wait for their rate limit, and later jobs wait for them even if rate.by gives them another limit`,
    failure:
      blocked &&
      `job ${positionOf(blocked.delivery)} waits for a handler with its key that lost its lease and is still running; it must observe message.signal`,
  };
}
