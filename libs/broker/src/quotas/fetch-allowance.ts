import type { RequestContext } from '../server/request-context.js';
import type { ClientQuotas } from './client-quotas.js';

/**
 * The bytes that a consumer may fetch now: one burst, or none while it is over its quota. Muting alone would let it
 * continue on a new connection.
 */
export function fetchAllowanceBytes(quotas: ClientQuotas | undefined, context: RequestContext): number {
  const quota = quotas?.of(context)?.consumer_byte_rate;
  if (quotas === undefined || quota === undefined) return Infinity;
  return quotas.throttleMs(quota) > 0 ? 0 : Math.ceil((quota.perSecond * quota.burstMs) / 1000);
}
