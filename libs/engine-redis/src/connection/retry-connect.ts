import { TrunklineError } from '@trunkline/bus/engine';
import { type Clock, backoffDelayMs, sleep } from '@trunkline/kernel';
import { CLIENT_LIMIT } from '../errors.js';

const BACKOFF = { initialMs: 50, maxMs: 500 };
/** The advice after a disconnect mentions a client certificate, but a proxy of a starting Redis disconnects too. */
const TLS_FAILURE = /(?<!a client )certificate|SSL routines/;

/** Calls `connect` again for `timeoutMs`, while Redis may only be starting. `signal` ends a backoff. */
export async function retryConnect(
  clock: Clock,
  timeoutMs: number,
  signal: AbortSignal,
  connect: () => Promise<void>,
): Promise<void> {
  const untilMs = clock.monotonicMs() + timeoutMs;
  for (let attempt = 1; ; attempt++) {
    try {
      return await connect();
    } catch (reason) {
      const delayMs = backoffDelayMs(BACKOFF, attempt);
      // A timer may fire early, so an attempt that timed out can seem to have left some time.
      const leftMs = untilMs - clock.monotonicMs();
      if (leftMs < BACKOFF.initialMs || !mayBeStarting(reason)) throw reason;
      await sleep(clock, Math.min(delayMs, leftMs), signal);
    }
  }
}

function mayBeStarting(reason: unknown): boolean {
  if (!(reason instanceof TrunklineError) || reason.code !== 'ENGINE_UNAVAILABLE') return false;
  return !CLIENT_LIMIT.test(reason.message) && !TLS_FAILURE.test(reason.message);
}
