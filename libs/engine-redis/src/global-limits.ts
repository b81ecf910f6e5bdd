import type { GlobalConcurrency, GlobalRate, RatePermit } from '@trunkline/bus/engine';
import type { RedisContext } from './context.js';
import { UPDATE_PERMITS } from './permit-script.js';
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

export async function updatePermits(
  { keys, reads }: RedisContext,
  { group, holderId, sequence, limit, inUse, wanted, leaseMs }: GlobalConcurrency,
): Promise<number> {
  const args = [holderId, sequence, limit, inUse, wanted, leaseMs];
  return (await reads.run(UPDATE_PERMITS, [keys.permits(group)], args)) as number;
}
