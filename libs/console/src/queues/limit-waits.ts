import type { AnnouncedHandler } from '@trunkline/bus/engine';
import { duration } from '../overview/wording.js';

/** The wait of a job that a worker has given back to the store, which counts it as retrying and not as waiting. */
export interface PostponedWait {
  readonly waitMs: number;
  readonly reason: string;
}

/** The longest wait for a rate limit that a queue's workers have announced. */
export function postponedWait(handlers: readonly AnnouncedHandler[], nowMs: number): PostponedWait | undefined {
  const jobs = handlers.flatMap(({ oldestPostponed: job, limitName }) => (job ? { ...job, limitName } : []));
  const [oldest] = jobs.toSorted((left, right) => left.sinceMs - right.sinceMs);
  if (oldest === undefined) return undefined;
  const { sinceMs, tenant, limitName, heldUntilMs } = oldest;
  const subject = tenant === undefined ? 'Jobs wait' : `The tenant ${tenant} waits`;
  const limit = limitName === undefined ? "its workers' rate limit" : `the limit ${limitName}`;
  const hold =
    heldUntilMs !== undefined && heldUntilMs > nowMs
      ? `, which a SlowDown holds for ${duration(heldUntilMs - nowMs)}`
      : '';
  return { waitMs: Math.max(0, nowMs - sinceMs), reason: `${subject} for ${limit}${hold}.` };
}

/** Describes a hold that stops all messages of one of the handlers. A short one may end before it is announced again. */
export function holdText(handlers: readonly AnnouncedHandler[], nowMs: number): string | undefined {
  const held = handlers.find(({ heldUntilMs }) => heldUntilMs !== undefined);
  if (held === undefined) return undefined;
  const subject = held.limitName === undefined ? 'its handler' : `the limit ${held.limitName}`;
  const remainingMs = held.heldUntilMs! - nowMs;
  if (remainingMs <= 0) return `A SlowDown held ${subject} at the last report.`;
  return `A SlowDown holds ${subject} for ${duration(remainingMs)}.`;
}
