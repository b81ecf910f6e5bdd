import type { GlobalRate, RatePermit } from '@trunkline/bus/engine';
import type { RedisContext } from './context.js';
import { ACQUIRE_PERMIT } from './scripts.js';

export async function acquireRatePermit(
  { keys, reads }: RedisContext,
  { group, name, count, perMs }: GlobalRate,
): Promise<RatePermit> {
  const [isAcquired, nextMs] = (await reads.run(
    ACQUIRE_PERMIT,
    [keys.rate(group, name)],
    [count, Math.ceil(perMs)],
  )) as [number, number];
  return { isAcquired: isAcquired === 1, nextMs };
}
