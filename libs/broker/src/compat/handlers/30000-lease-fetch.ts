import { ApiError } from '@trunkline/kernel';
import type { MetadataManager } from '@trunkline/metadata';
import { LEASE_LIMITS, LeaseFetch, type LeaseFetchRequest } from '@trunkline/protocol';
import type { Fetches } from '../../fetch/fetches.js';
import type { Purgatory } from '../../replica/purgatory.js';
import { handler } from '../../server/handler.js';
import type { BrokerMetrics } from '../../server/metrics.js';
import { DelayedLeaseFetch } from '../leases/delayed-lease-fetch.js';
import { errorFields } from '../../core/error-fields.js';
import type { Shares } from '../../share/shares.js';
import { Leases } from '../leases/leases.js';
import { requireMember } from '../../share/require-member.js';

interface Dependencies {
  readonly metrics: BrokerMetrics;
  readonly metadata: MetadataManager;
  readonly delayed: Purgatory;
  readonly fetches: Fetches;
  readonly shares: Shares;
}

/** The offsets that one request may name as held or acknowledged. */
const OFFSETS_MAX = 500_000;

/**
 * LeaseFetch (30000), Trunkline's extension: applies a member's acknowledgements, renews its leases, and leases more
 * records to it. Requests of a connection overlap, and each ends the wait of the one before it.
 */
export const leaseFetch = handler<typeof LeaseFetch, Dependencies>({
  api: LeaseFetch,
  overlaps: true,
  // Released clients subscribe. Rejecting that would close the connection that also carries their events and sends.
  subscribable: 'declined',
  async handle(request, components, context) {
    const { shares, delayed, fetches, metrics } = components;
    requireMember(request, components);
    const { leaseMsMin, leaseMsMax } = LEASE_LIMITS;
    if (request.leaseMs < leaseMsMin || request.leaseMs > leaseMsMax || request.disconnectGraceMs < 0) {
      const limits = `a lease time from ${leaseMsMin} to ${leaseMsMax} ms, and a non-negative grace period`;
      throw new ApiError('INVALID_REQUEST', `a member must have ${limits}`);
    }
    requireDistinctPartitions(request);
    const scope = { request, context, leases: Leases.of(shares), offsetsLeft: OFFSETS_MAX };
    const bytesMax = Math.min(request.maxBytes, fetches.bytesMax);
    const exchange = new DelayedLeaseFetch(scope, bytesMax, fetches.memory);
    const topics = await exchange.run(delayed);
    for (const { partitions } of topics) for (const { records } of partitions) metrics.bytesOut += records.length;
    return { errorCode: 0, errorMessage: null, topics };
  },
  failed: (_request, error) => ({ ...errorFields(error), topics: [] }),
});

/** A second entry of a partition would attach again, and so give back the records of the first. */
function requireDistinctPartitions({ topics }: LeaseFetchRequest): void {
  const seen = new Map<string, Set<number>>();
  for (const { topicId, partitions } of topics) {
    const indexes = seen.get(topicId) ?? new Set();
    seen.set(topicId, indexes);
    for (const { partition } of partitions) {
      if (indexes.has(partition)) throw new ApiError('INVALID_REQUEST', 'a partition is listed more than once');
      indexes.add(partition);
    }
  }
}
