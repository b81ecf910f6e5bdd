import { TrunklineError, waitAtMost } from '@trunkline/bus/engine';
import type { Cluster } from '@trunkline/kafka-client';

/** How long a subscription may take to start consuming. */
export const READY_TIMEOUT_MS = 60_000;
/** How often a subscription that is not ready is checked for a rejection. */
const CHECK_MS = 500;
/** A rebalance of responsive members takes a heartbeat interval and at most this much longer. */
const REBALANCE_MARGIN_MS = 2_000;
/** The errors that only an operator can fix. */
const REJECTED = /AUTHORIZATION_FAILED|AUTHENTICATION_FAILED|GROUP_MAX_SIZE_REACHED|UNRELEASED_INSTANCE_ID/;

/**
 * Settles like `ready`, or rejects with `ENGINE_UNAVAILABLE` and the result of `cause` if that takes too long. Meanwhile
 * it logs the first rejection by a broker.
 */
export async function awaitReady(
  cluster: Cluster,
  channels: readonly string[],
  ready: Promise<void>,
  cause: () => string,
  timeoutMs = READY_TIMEOUT_MS,
): Promise<void> {
  const { promise: expired, reject: expire } = Promise.withResolvers<never>();
  const timer = cluster.after(timeoutMs, () => {
    expire(new TrunklineError('ENGINE_UNAVAILABLE', `${channels.join(', ')} cannot be read: ${cause()}`));
  });
  const check = (): void => {
    const reason = cause();
    if (!REJECTED.test(reason)) checkTimer = cluster.after(CHECK_MS, check);
    else
      cluster.ports.logger.warn(
        `cannot read ${channels.join(', ')} yet; retrying for up to ${timeoutMs} ms: ${reason}`,
      );
  };
  let checkTimer = cluster.after(CHECK_MS, check);
  try {
    await Promise.race([ready, expired]);
  } finally {
    timer.cancel();
    checkTimer.cancel();
  }
}

/**
 * Settles like `assigned`, unless the rebalance is slow, as when it waits for a silent member. It then resolves if the
 * coordinator has accepted the member and no message can be missed, so that one instance cannot delay another's start-up.
 */
export async function awaitAssignment(
  cluster: Cluster,
  member: JoiningMember,
  assigned: Promise<void>,
  heartbeatMs: number,
  isStartFixed: () => Promise<boolean>,
): Promise<void> {
  const isSettled = await waitAtMost(cluster.ports.clock, heartbeatMs + REBALANCE_MARGIN_MS, assigned);
  const isAccepted = member.lastError === undefined && member.generation.memberId !== '';
  if (isSettled || !isAccepted || !(await isStartFixed().catch(() => false))) await assigned;
}

interface JoiningMember {
  readonly lastError: string | undefined;
  readonly generation: { readonly memberId: string };
}
