import type { DecisionContext } from '../group/decision-context.js';
import { decideExpire } from '../group/expiry.js';
import type { OffsetAccess } from '../group/group-type.js';
import type { GroupError, MemberClaim } from '../group/requests.js';
import { CONSUMER_PROTOCOL_TYPE } from '../group/subscription.js';
import { recordDeletion } from './consumer-decision.js';
import type { ConsumerGroup } from './consumer-group.js';

/**
 * Validates a commit or fetch of offsets. A commit may carry an earlier member epoch, if the member has owned each of
 * its partitions since then (KIP-1251): a heartbeat can advance the epoch while the commit is on its way.
 */
export function validateOffsetAccess(group: ConsumerGroup, claim: MemberClaim, access: OffsetAccess): GroupError {
  const { memberId, instanceId, generation } = claim;
  const { kind } = access;
  const isAnonymous = generation < 0 && memberId === '' && instanceId === null;
  if (kind !== 'commit' && isAnonymous) return 'NONE';
  if (kind !== 'fetch' && generation < 0 && group.size === 0) return 'NONE';
  const member = group.member(memberId);
  if (member === undefined) return 'UNKNOWN_MEMBER_ID';
  const { epoch, assigned, revoking } = group.assignmentOf(memberId);
  const isClassic = member.classic !== null;
  if (kind === 'commit' && !isClassic && !access.hasMemberEpoch) return 'UNSUPPORTED_VERSION';
  if (generation === epoch) return 'NONE';
  const isStillOwner =
    kind !== 'fetch' &&
    generation < epoch &&
    access.partitions.every(({ topicId, partition }) => {
      const sinceEpoch = assigned.get(topicId)?.get(partition) ?? revoking.get(topicId)?.get(partition);
      return sinceEpoch !== undefined && sinceEpoch <= generation;
    });
  if (isStillOwner) return 'NONE';
  return isClassic || kind === 'transactional-commit' ? 'ILLEGAL_GENERATION' : 'STALE_MEMBER_EPOCH';
}

/**
 * Removes the expired offsets of topics that no member subscribes to, and an empty group that has no offsets left. An
 * empty group keeps each offset for the retention period after both its commit and the departure of the last member.
 */
export function expireOffsets(context: DecisionContext, group: ConsumerGroup): void {
  const { groupId, subscribedTopics } = group;
  const isEmpty = group.size === 0;
  const isRetained = isEmpty && context.now.wallMs - group.target.sinceMs < context.config.offsetsRetentionMs;
  const recordsBefore = context.records.length;
  decideExpire(context, groupId, {
    phase: 'Stable',
    protocolType: CONSUMER_PROTOCOL_TYPE,
    sinceMs: -1,
    subscribedTopics,
    pendingIds: { size: 0 },
    isSubscribedTo: (topic) => isRetained || subscribedTopics.has(topic),
  });
  const expired = context.records.length - recordsBefore;
  const offsets = (context.stored.get(groupId)?.offsetCount ?? 0) + context.stored.pending.countOf(groupId);
  if (isEmpty && expired === offsets) recordDeletion(context, group);
}
