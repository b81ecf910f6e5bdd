import { bytesEqual } from '@trunkline/kernel';
import type { ConsumerDecision } from './consumer-decision.js';
import type { ConsumerGroup } from './consumer-group.js';
import type { ClassicMetadata, MemberMetadata } from './consumer-records.js';
import { downgrade } from './downgrade.js';
import { recordBytes } from './record-bytes.js';
import { startEpoch } from './target-assignment.js';

/** Checks that `memberId` is a member and, if the request has an instance id, that it is that instance's current id. */
export function checkIdentity(
  group: ConsumerGroup,
  memberId: string,
  instanceId: string | null,
): 'NONE' | 'UNKNOWN_MEMBER_ID' | 'FENCED_INSTANCE_ID' {
  if (instanceId === null) return group.member(memberId) === undefined ? 'UNKNOWN_MEMBER_ID' : 'NONE';
  const current = group.idOfInstance(instanceId);
  if (current === undefined) return 'UNKNOWN_MEMBER_ID';
  return current === memberId ? 'NONE' : 'FENCED_INSTANCE_ID';
}

/** Drafts a member's metadata if it has changed. Returns whether the member is new or its subscription has changed. */
export function updateMember({ group, draft }: ConsumerDecision, memberId: string, next: MemberMetadata): boolean {
  const before = group.member(memberId);
  const hasSubscriptionChanged =
    before === undefined || before.regex !== next.regex || !sameNames(before.topicNames, next.topicNames);
  if (hasSubscriptionChanged || !sameDetails(before, next)) draft.setMember(memberId, next);
  return hasSubscriptionChanged;
}

/** Whether a member is too large for one record. */
export function isOversized({ group, context }: ConsumerDecision, key: string, value: MemberMetadata): boolean {
  const bytes = recordBytes({ kind: 'consumer-member', groupId: group.groupId, key, value });
  return bytes > context.config.groupRecordBytesMax / 2;
}

/** Removes members and commits the decision. The others get the released partitions with their next heartbeats. */
export function removeMembers(decision: ConsumerDecision, memberIds: readonly string[]): void {
  const { draft, context, topics } = decision;
  if (memberIds.length === 0) return;
  for (const memberId of memberIds) draft.removeMember(memberId);
  if (downgrade(decision)) return;
  startEpoch(draft, topics);
  // The retention of the group's offsets counts from this timestamp.
  if (draft.group.size === 0) draft.setTargetEpoch(draft.group.target.epoch, context.now.wallMs);
  decision.commit();
}

export function sameNames(left: readonly string[], right: readonly string[]): boolean {
  return left === right || (left.length === right.length && left.every((name, at) => name === right[at]));
}

function sameDetails(left: MemberMetadata, right: MemberMetadata): boolean {
  return (
    left.instanceId === right.instanceId &&
    left.rackId === right.rackId &&
    left.clientId === right.clientId &&
    left.clientHost === right.clientHost &&
    left.rebalanceTimeoutMs === right.rebalanceTimeoutMs &&
    left.assignor === right.assignor &&
    sameClassic(left.classic, right.classic)
  );
}

function sameClassic(left: ClassicMetadata | null, right: ClassicMetadata | null): boolean {
  if (left === null || right === null) return left === right;
  return (
    left.sessionTimeoutMs === right.sessionTimeoutMs &&
    left.protocols.length === right.protocols.length &&
    left.protocols.every(({ name, metadata }, at) => {
      const other = right.protocols[at]!;
      return name === other.name && bytesEqual(metadata, other.metadata);
    })
  );
}
