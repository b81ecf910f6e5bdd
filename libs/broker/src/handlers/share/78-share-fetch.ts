import { ApiError } from '@trunkline/kernel';
import type { MetadataManager } from '@trunkline/broker-metadata';
import { ShareFetch, type ShareFetchRequest, type ShareFetchResponse } from '@trunkline/kafka-protocol';
import type { BrokerConfig } from '../../config/broker-config.js';
import type { Fetches } from '../../fetch/fetches.js';
import type { ClientQuotas } from '../../quotas/client-quotas.js';
import { fetchAllowanceBytes } from '../../quotas/fetch-allowance.js';
import type { Purgatory } from '../../replica/purgatory.js';
import type { BrokerMetrics } from '../../server/metrics.js';
import { fetchReadable } from '../../share/share-session-access.js';
import { handler } from '../../server/handler.js';
import type { RequestContext } from '../../server/request-context.js';
import { byTopicId } from '../../share/by-topic.js';
import { DelayedShareFetch, type ShareFetchResult } from '../../share/delayed-share-fetch.js';
import type { Acquired } from '../../share/share-partition-leader.js';
import type { ShareSession } from '../../share/share-session.js';
import { CLOSE_EPOCH, OPEN_EPOCH } from '../../share/share-sessions.js';
import type { Shares } from '../../share/shares.js';
import { NodeEndpoints } from '../records/current-leader.js';
import { errorFields } from '../../core/error-fields.js';
import { type Acknowledged, SHARE_ELEMENT_HEAP_BYTES, acknowledge, leaderHint } from './session-request.js';
import { requireMember } from '../../share/require-member.js';

interface Dependencies {
  readonly config: BrokerConfig;
  readonly metrics: BrokerMetrics;
  readonly metadata: MetadataManager;
  readonly quotas?: ClientQuotas;
  readonly delayed: Purgatory;
  readonly fetches: Fetches;
  readonly shares: Shares;
}

const ACQUIRE_MODES = { batchOptimized: 0, recordLimit: 1 } as const;

/**
 * ShareFetch (78), v1 and v2: applies the member's acknowledgements, and then locks available records for it.
 *
 * Session epoch 0 opens a session, and -1 closes it without fetching. Later requests name only changes, and their
 * responses only partitions that are new or have records, errors or acknowledgements. A renewal (v2) does not fetch,
 * nor does a request for 0 bytes.
 */
export const shareFetch = handler<typeof ShareFetch, Dependencies>({
  api: ShareFetch,
  elementHeapBytes: SHARE_ELEMENT_HEAP_BYTES,
  async handle(request, components, context) {
    const { shares, delayed, fetches, config } = components;
    const session = sessionOf(request, components, context);
    const stored = acknowledge(request, session, components, context.access);
    let fetching: Promise<readonly ShareFetchResult[]> | undefined;
    if (request.shareSessionEpoch === CLOSE_EPOCH) shares.sessions.close(session);
    else if (request.isRenewAck !== true && request.maxBytes > 0) {
      const allowedBytes = fetchAllowanceBytes(components.quotas, context);
      const recordsMax = allowedBytes > 0 ? request.maxRecords : 0;
      const limits = {
        // Without records to wait for, waiting would only delay the result of the acknowledgements.
        maxWaitMs: recordsMax > 0 ? request.maxWaitMs : 0,
        minBytes: request.minBytes,
        bytesMax: Math.max(0, Math.min(request.maxBytes, allowedBytes, config.integer('fetch.max.bytes'))),
        recordsMax,
        isExact: request.shareAcquireMode === ACQUIRE_MODES.recordLimit,
        batchSize: request.batchSize,
      };
      fetching = fetchReadable(session, context.access, () =>
        new DelayedShareFetch(session, limits, fetches.memory).run(delayed, context),
      );
    }
    const [acknowledged, fetched = []] = await Promise.all([stored, fetching]);
    return {
      throttleTimeMs: 0,
      errorCode: 0,
      acquisitionLockTimeoutMs: shares.lockDurationMs(session.groupId),
      ...partitionsOf(fetched, acknowledged, components, context),
    };
  },
  failed: (_request, error) => ({
    throttleTimeMs: 0,
    ...errorFields(error),
    acquisitionLockTimeoutMs: 0,
    responses: [],
    nodeEndpoints: [],
  }),
});

/** Validates the request, and returns its session with the request's changes applied. */
function sessionOf(request: ShareFetchRequest, components: Dependencies, context: RequestContext): ShareSession {
  const { groupId, memberId } = requireMember(request, components);
  const { shareSessionEpoch: epoch, topics, shareAcquireMode } = request;
  const { sessions } = components.shares;
  if (shareAcquireMode !== ACQUIRE_MODES.batchOptimized && shareAcquireMode !== ACQUIRE_MODES.recordLimit) {
    throw new ApiError('INVALID_REQUEST', `unknown acquire mode ${shareAcquireMode}`);
  }
  const partitions = topics.flatMap((topic) => topic.partitions);
  if (epoch === OPEN_EPOCH && partitions.some(({ acknowledgementBatches }) => acknowledgementBatches.length > 0)) {
    throw new ApiError('INVALID_REQUEST', 'the request that opens a share session cannot acknowledge records');
  }
  const session =
    epoch === OPEN_EPOCH ? sessions.open(groupId, memberId, context) : sessions.resume(groupId, memberId, epoch);
  if (
    request.isRenewAck === true &&
    (request.maxWaitMs || request.minBytes || request.maxBytes || request.maxRecords)
  ) {
    throw new ApiError('INVALID_REQUEST', 'a renewal must set MaxWaitMs, MinBytes, MaxBytes and MaxRecords to 0');
  }
  if (epoch === CLOSE_EPOCH) return session;
  try {
    for (const topic of topics)
      for (const { partitionIndex } of topic.partitions) session.add(topic.topicId, partitionIndex);
  } catch (reason) {
    sessions.close(session); // The client starts over with a new session.
    throw reason;
  }
  for (const topic of request.forgottenTopicsData)
    for (const index of topic.partitions) session.forget(topic.topicId, index);
  return session;
}

interface PartitionResult extends Acknowledged {
  readonly acquired?: Acquired | undefined;
  acknowledgeError?: ApiError | undefined;
}

function partitionsOf(
  fetched: readonly ShareFetchResult[],
  acknowledged: readonly Acknowledged[],
  components: Dependencies,
  { listenerName }: RequestContext,
): Pick<ShareFetchResponse, 'responses' | 'nodeEndpoints'> {
  const results = new Map<string, PartitionResult>();
  for (const { entry, error, acquired } of fetched) {
    const { topicId, index, reportedError } = entry;
    entry.reportedError = error?.code ?? 'NONE';
    for (const { byteLength } of acquired?.chunks ?? []) components.metrics.bytesOut += byteLength;
    if (acquired === undefined && error === undefined && reportedError === 'NONE') continue;
    results.set(`${topicId}:${index}`, { topicId, index, error, acquired });
  }
  for (const { topicId, index, error } of acknowledged) {
    const result = results.get(`${topicId}:${index}`) ?? { topicId, index, error: undefined };
    results.set(`${topicId}:${index}`, { ...result, acknowledgeError: error });
  }
  const endpoints = new NodeEndpoints();
  const responses = byTopicId(
    results.values(),
    ({ topicId }) => topicId,
    (result) => {
      const { index, error, acquired, acknowledgeError } = result;
      const { errorCode: acknowledgeErrorCode, errorMessage: acknowledgeErrorMessage } = errorFields(acknowledgeError);
      return {
        partitionIndex: index,
        ...errorFields(error),
        acknowledgeErrorCode,
        acknowledgeErrorMessage,
        currentLeader: leaderHint({ ...result, error: error ?? acknowledgeError }, components, listenerName, endpoints),
        records: acquired?.chunks ?? [],
        acquiredRecords: (acquired?.ranges ?? []).map(({ first, last, deliveryCount }) => ({
          firstOffset: first,
          lastOffset: last,
          deliveryCount,
        })),
      };
    },
  );
  return { responses, nodeEndpoints: endpoints.list() };
}
