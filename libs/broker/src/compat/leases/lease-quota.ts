import type { LeaseFetchRequest, LeaseFetchResponse } from '@trunkline/protocol';
import type { AnyHandler } from '../../server/handler.js';
import type { ClientQuotas } from '../../quotas/client-quotas.js';
import { fetchAllowanceBytes } from '../../quotas/fetch-allowance.js';

interface Dependencies {
  readonly quotas?: ClientQuotas;
}

/**
 * Makes LeaseFetch lease no records to a client that is over `consumer_byte_rate`. Its connection is not muted, because
 * it must still renew and acknowledge the leases that it holds.
 */
export function withLeaseQuota<Inner>(inner: AnyHandler<Inner>): AnyHandler<Inner & Dependencies> {
  const handle: AnyHandler<Inner & Dependencies>['handle'] = (body, components, context) => {
    const { quotas } = components;
    const quota = quotas?.of(context)?.consumer_byte_rate;
    if (quotas === undefined || quota === undefined) return inner.handle(body, components, context);
    const request = body as LeaseFetchRequest;
    const allowedBytes = fetchAllowanceBytes(quotas, context);
    if (allowedBytes > 0) {
      return inner.handle({ ...request, maxBytes: Math.min(request.maxBytes, allowedBytes) }, components, context);
    }
    const topics = request.topics.map((topic) => ({ ...topic, maxRecords: 0, watch: false }));
    const maxWaitMs = Math.min(request.maxWaitMs, quotas.throttleMs(quota));
    const response = inner.handle({ ...request, topics, maxWaitMs }, components, context);
    return Promise.resolve(response as LeaseFetchResponse).then(withoutMore);
  };
  return { ...inner, handle };
}

/** If a response reports more records, the client requests them without waiting. */
function withoutMore(response: LeaseFetchResponse): LeaseFetchResponse {
  const topics = response.topics.map(({ topicId, partitions }) => ({
    topicId,
    partitions: partitions.map((partition) => ({ ...partition, hasMore: false })),
  }));
  return { ...response, topics };
}
