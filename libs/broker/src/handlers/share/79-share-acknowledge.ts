import { ApiError } from '@trunkline/kernel';
import type { MetadataManager } from '@trunkline/broker-metadata';
import { ShareAcknowledge } from '@trunkline/kafka-protocol';
import { handler } from '../../server/handler.js';
import { byTopicId } from '../../share/by-topic.js';
import { CLOSE_EPOCH, OPEN_EPOCH } from '../../share/share-sessions.js';
import type { Shares } from '../../share/shares.js';
import { NodeEndpoints } from '../records/current-leader.js';
import { errorFields } from '../../core/error-fields.js';
import { SHARE_ELEMENT_HEAP_BYTES, acknowledge, leaderHint } from './session-request.js';
import { requireMember } from '../../share/require-member.js';

interface Dependencies {
  readonly metadata: MetadataManager;
  readonly shares: Shares;
}

/**
 * ShareAcknowledge (79), v1 and v2: accepts, releases, rejects or (v2) renews acquired records, and responds when that
 * is stored. Session epoch -1 then closes the session, which releases the member's other records.
 */
export const shareAcknowledge = handler<typeof ShareAcknowledge, Dependencies>({
  api: ShareAcknowledge,
  elementHeapBytes: SHARE_ELEMENT_HEAP_BYTES,
  async handle(request, components, { listenerName, access }) {
    const { groupId, memberId } = requireMember(request, components);
    const { shares } = components;
    if (request.shareSessionEpoch === OPEN_EPOCH) {
      throw new ApiError('INVALID_SHARE_SESSION_EPOCH', 'only ShareFetch can open a share session');
    }
    const session = shares.sessions.resume(groupId, memberId, request.shareSessionEpoch);
    const stored = acknowledge(request, session, components, access);
    if (request.shareSessionEpoch === CLOSE_EPOCH) shares.sessions.close(session);
    const endpoints = new NodeEndpoints();
    const responses = byTopicId(
      await stored,
      ({ topicId }) => topicId,
      (outcome) => ({
        partitionIndex: outcome.index,
        ...errorFields(outcome.error),
        currentLeader: leaderHint(outcome, components, listenerName, endpoints),
      }),
    );
    const acquisitionLockTimeoutMs = shares.lockDurationMs(groupId);
    return { throttleTimeMs: 0, errorCode: 0, acquisitionLockTimeoutMs, responses, nodeEndpoints: endpoints.list() };
  },
  failed: (_request, error) => ({ throttleTimeMs: 0, ...errorFields(error), responses: [], nodeEndpoints: [] }),
});
