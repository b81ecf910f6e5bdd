import { ApiError, printable } from '@trunkline/kernel';
import type { TopicCatalog } from '../../group/group-environment.js';
import type { ShareGroup } from './share-group.js';
import type { ShareGroupRecord, ShareMemberMetadata, SharedTopic } from './share-group-records.js';
import { type ShareDecision, missingState, withoutDeletedTopics } from './share-partitions-metadata.js';
import type { ShareHeartbeatRequest, ShareHeartbeatResponse } from './share-requests.js';
import { assignShares } from './simple-assignor.js';

export const JOIN_EPOCH = 0;
export const LEAVE_EPOCH = -1;
/** Kafka's limit, which is the length of a UUID with hyphens. */
export const SHARE_MEMBER_ID_LENGTH_MAX = 36;
/** Bounds the size of a member's record. */
const SUBSCRIPTION_LENGTH_MAX = 256 * 1024;

/** Throws ApiError INVALID_REQUEST for a heartbeat that no group could accept. */
export function validateShareHeartbeat(request: ShareHeartbeatRequest): void {
  const problem = problemOf(request);
  if (problem !== undefined) throw new ApiError('INVALID_REQUEST', problem);
}

function problemOf({ groupId, memberId, memberEpoch, rackId, topicNames }: ShareHeartbeatRequest): string | undefined {
  if (groupId.trim() === '') return 'The group id must not be empty';
  if (memberId.trim() === '' || memberId.length > SHARE_MEMBER_ID_LENGTH_MAX) {
    return `The member id must have 1 to ${SHARE_MEMBER_ID_LENGTH_MAX} characters`;
  }
  if (rackId?.trim() === '') return 'The rack id must not be empty';
  if (memberEpoch < LEAVE_EPOCH) return `${memberEpoch} is not a valid member epoch`;
  if (memberEpoch === JOIN_EPOCH && !topicNames?.length) return 'A member must subscribe to a topic when it joins';
  const length = topicNames?.reduce((sum, name) => sum + 2 + name.length, 0) ?? 0;
  return length > SUBSCRIPTION_LENGTH_MAX
    ? `The subscription exceeds ${SUBSCRIPTION_LENGTH_MAX} characters`
    : undefined;
}

/** Decides the heartbeat of a member that joins or stays. Throws ApiError UNKNOWN_MEMBER_ID or FENCED_MEMBER_EPOCH. */
export function decideShareHeartbeat(
  group: ShareGroup,
  request: ShareHeartbeatRequest,
  catalog: TopicCatalog,
): ShareDecision<Omit<ShareHeartbeatResponse, 'heartbeatIntervalMs'>> {
  const { groupId, memberId, memberEpoch, topicNames, clientId, clientHost } = request;
  const known = group.member(memberId);
  const current = group.assignmentOf(memberId);
  if (memberEpoch !== JOIN_EPOCH) {
    if (known === undefined) throw unknownMember(memberId);
    // The previous epoch means that a response was lost.
    if (memberEpoch !== current.memberEpoch && memberEpoch !== current.previousMemberEpoch) {
      throw new ApiError('FENCED_MEMBER_EPOCH', `The member is in epoch ${current.memberEpoch}; it must rejoin`);
    }
  }
  const member: ShareMemberMetadata = {
    rackId: request.rackId ?? known?.rackId ?? null,
    clientId,
    clientHost,
    subscribedTopicNames: topicNames === null ? (known?.subscribedTopicNames ?? []) : [...new Set(topicNames)].sort(),
  };
  const records: ShareGroupRecord[] = [];
  const isResubscribed = known === undefined || !areSame(known.subscribedTopicNames, member.subscribedTopicNames);
  if (
    isResubscribed ||
    known.rackId !== member.rackId ||
    known.clientId !== clientId ||
    known.clientHost !== clientHost
  ) {
    records.push({ kind: 'share-member', groupId, memberId, value: member });
  }
  let [epoch, target, needsState] = [group.assignmentEpoch, group.targetOf(memberId), false];
  if (isResubscribed || group.settledVersion !== catalog.version) {
    const members = group.members().set(memberId, member);
    const assigned = reassign(group, members, catalog, isResubscribed, records);
    [epoch, target] = [assigned.epoch, assigned.targets.get(memberId)!];
    needsState = missingState(members, group.partitions, catalog).length > 0;
    if (!needsState && records.length === 0) group.settledVersion = catalog.version;
  }
  const isReassigned = !areSameTopics(target, current.assignedPartitions);
  if (epoch !== current.memberEpoch || isReassigned) {
    const value = { memberEpoch: epoch, previousMemberEpoch: current.memberEpoch, assignedPartitions: target };
    records.push({ kind: 'share-assignment', groupId, memberId, value });
  }
  const mayLackAssignment = memberEpoch !== current.memberEpoch || memberEpoch === JOIN_EPOCH || topicNames !== null;
  return {
    records,
    response: { memberEpoch: epoch, assignment: isReassigned || mayLackAssignment ? target : null, needsState },
  };
}

/** The records that remove members. The others get their partitions with their next heartbeat. */
export function removeShareMembers(group: ShareGroup, memberIds: readonly string[]): ShareGroupRecord[] {
  const { groupId, epoch } = group;
  const records = memberIds.flatMap((memberId) =>
    (['share-assignment', 'share-target', 'share-member'] as const).map((kind): ShareGroupRecord => ({
      kind,
      groupId,
      memberId,
      value: null,
    })),
  );
  return records.length === 0 ? [] : [...records, { kind: 'share-epoch', groupId, memberId: '', value: epoch + 1 }];
}

export function unknownMember(memberId: string): ApiError {
  return new ApiError('UNKNOWN_MEMBER_ID', `${printable(memberId)} is not a member of the share group`);
}

/** Computes the target assignment, and adds the records of what has changed. */
function reassign(
  group: ShareGroup,
  members: ReadonlyMap<string, ShareMemberMetadata>,
  catalog: TopicCatalog,
  isResubscribed: boolean,
  records: ShareGroupRecord[],
): { readonly epoch: number; readonly targets: ReadonlyMap<string, readonly SharedTopic[]> } {
  const ids = { groupId: group.groupId, memberId: '' };
  const partitions = withoutDeletedTopics(group.partitions, catalog);
  if (partitions !== group.partitions) records.push({ kind: 'share-partitions', ...ids, value: partitions });
  const assignments = assignShares(
    Array.from(members, ([id, member]) => ({ topicNames: member.subscribedTopicNames, previous: group.targetOf(id) })),
    partitions.initializedTopics,
  );
  const targets = new Map(Array.from(members.keys(), (memberId, at) => [memberId, assignments[at]!]));
  const changed = [...targets].filter(([memberId, target]) => !areSameTopics(target, group.targetOf(memberId)));
  const isNewEpoch = isResubscribed || (changed.length > 0 && group.epoch === group.assignmentEpoch);
  const epoch = group.epoch + (isNewEpoch ? 1 : 0);
  if (isNewEpoch) records.push({ kind: 'share-epoch', ...ids, value: epoch });
  for (const [memberId, value] of changed) records.push({ kind: 'share-target', ...ids, memberId, value });
  if (epoch !== group.assignmentEpoch) records.push({ kind: 'share-target-epoch', ...ids, value: epoch });
  return { epoch, targets };
}

function areSame<Item>(one: readonly Item[], other: readonly Item[]): boolean {
  return one === other || (one.length === other.length && one.every((item, at) => item === other[at]));
}

function areSameTopics(one: readonly SharedTopic[], other: readonly SharedTopic[]): boolean {
  if (one.length !== other.length) return false;
  return one.every(
    ({ topicId, partitions }, at) => topicId === other[at]!.topicId && areSame(partitions, other[at]!.partitions),
  );
}
