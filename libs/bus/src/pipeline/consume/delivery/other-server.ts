import type { Timer } from '@trunkline/kernel';
import type { BusContext } from '../../../core/context.js';
import type { BusEngine } from '../../../core/engine.js';
import { RedeliverAfter } from '../../../core/errors/engine-errors.js';
import { TrunklineError } from '../../../core/errors/error.js';
import { propertyOf } from '../../../core/errors/thrown-value.js';
import type { HandlerConsumer } from '../handler-consumer.js';

/**
 * A combined engine has two servers. A handler that consumes from one may fail because the other is down, and its retry
 * then waits for that server. This is the `localState` of such a retry. It keeps the retry in this process, because
 * every other instance would use an attempt to discover the outage.
 */
export const AWAITS_SERVER: object = {};

/** A waiting retry is redelivered this often, so that the pipeline also notices a cancellation or an expiry. */
const CHECK_MS = 2_000;
/**
 * A retry with a longer backoff than this does not wait in this process, because its job would keep its lease long
 * after a short outage.
 */
const BACKOFF_MS_MAX = 60_000;
const CAUSES_MAX = 5;

/**
 * Whether the retry after a failure should wait for the other server. A schedule's retry never does, because its later
 * runs would be skipped meanwhile.
 */
export function shouldAwaitServer(
  engine: BusEngine,
  { spec }: HandlerConsumer,
  reason: unknown,
  backoffMs: number,
): boolean {
  if (spec.recurrence !== undefined || backoffMs > BACKOFF_MS_MAX) return false;
  return isOtherServerDown(engine, spec.channel) && mayBeOutage(reason);
}

/** While the other server is down, throws a redelivery that uses no attempt and lets other keys run. */
export function postponeDuringOutage({ engine, clock }: Pick<BusContext, 'engine' | 'clock'>, channel: string): void {
  if (!isOtherServerDown(engine, channel)) return;
  const until = (redeliver: () => void): Timer => clock.after(CHECK_MS, redeliver);
  throw new RedeliverAfter(CHECK_MS, { localState: AWAITS_SERVER, until, parksKey: true, isSelective: true });
}

function isOtherServerDown({ capabilities: { combination } }: BusEngine, channel: string): boolean {
  return combination?.isDown?.(combination.roleOf(channel) === 'rest' ? 'topics' : 'rest') === true;
}

/**
 * Whether an error or one of its causes may come from an outage. A timeout counts, because a call or a handler can time
 * out before a send reports the outage.
 */
function mayBeOutage(reason: unknown): boolean {
  for (let depth = 0, error = reason; depth <= CAUSES_MAX; depth++, error = propertyOf(error, 'cause')) {
    if (error instanceof TrunklineError && ['ENGINE_UNAVAILABLE', 'TIMED_OUT'].includes(error.code)) return true;
  }
  return false;
}
