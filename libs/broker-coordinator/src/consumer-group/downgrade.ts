import { EMPTY_BYTES } from '@trunkline/kernel';
import type { StoredGroup, StoredMember } from '../group/group-records.js';
import { LiveGroup } from '../group/live-group.js';
import { protocolBytes } from '../group/live-member.js';
import { prepareRebalance } from '../group/rebalance.js';
import { CONSUMER_PROTOCOL_TYPE } from '../group/subscription.js';
import { writeAssignment } from './classic-formats.js';
import { type ConsumerDecision, recordDeletion } from './consumer-decision.js';
import type { ConsumerGroup } from './consumer-group.js';
import { union } from './partitions.js';

/** The protocols that all classic members support, other than `exceptId`. Undefined if there is no such member. */
export function commonProtocols(group: ConsumerGroup, exceptId?: string): readonly string[] | undefined {
  let common: readonly string[] | undefined;
  for (const [memberId, { classic }] of group.members()) {
    if (classic === null || memberId === exceptId) continue;
    const names = new Set(classic.protocols.map(({ name }) => name));
    common = common?.filter((name) => names.has(name)) ?? [...names];
  }
  return common;
}

/**
 * Converts the drafted group to a classic group if only classic members are left, and starts its rebalance. The draft
 * is then obsolete. Returns false if the group stays a consumer group.
 */
export function downgrade(decision: ConsumerDecision): boolean {
  const { group, context, host, config, draft } = decision;
  if (!config.allowsDowngrade || group.size > context.config.groupSizeMax) return false;
  if (group.someMember(({ classic }) => classic === null)) return false;
  const protocol = commonProtocols(group)?.[0];
  if (protocol === undefined) return false;
  const members = storedMembers(decision, protocol);
  let bytes = members.reduce((sum, { assignment }) => sum + assignment.byteLength, 0);
  for (const [, { classic }] of group.members()) bytes += protocolBytes(classic!.protocols);
  if (bytes > context.config.groupRecordBytesMax / 2) return false;
  const { groupId } = group;
  const value: StoredGroup = {
    protocolType: CONSUMER_PROTOCOL_TYPE,
    generation: group.current.epoch,
    protocol,
    leader: members[0]!.memberId,
    sinceMs: context.now.wallMs,
    members,
  };
  // A classic group's record does not show a pending rebalance. So it gets a placeholder for the departed member: a
  // coordinator that takes over before the next generation rebalances when the placeholder's session expires.
  let departedId = 'departed';
  while (group.member(departedId) !== undefined) departedId += '+';
  const departed = { ...members[0]!, memberId: departedId, instanceId: null, assignment: EMPTY_BYTES };
  context.record({ kind: 'group', groupId, value: { ...value, members: [...members, departed] } });
  recordDeletion(context, draft.stored);
  const live = LiveGroup.fromStored(groupId, value, context.now.monotonicMs);
  for (const member of live.members.values())
    live.setProtocols(member, group.member(member.memberId)!.classic!.protocols);
  prepareRebalance(context, live);
  host.setClassicGroup(groupId, live);
  return true;
}

function storedMembers({ group, topics }: ConsumerDecision, protocol: string): readonly StoredMember[] {
  return Array.from(
    group.members(),
    ([memberId, { instanceId, clientId, clientHost, rebalanceTimeoutMs, classic }]) => {
      const { sessionTimeoutMs, protocols } = classic!;
      const subscription = protocols.find(({ name }) => name === protocol)!.metadata;
      // The member may still own what it is revoking, which matters if the group is upgraded again before it rebalances.
      const { assigned, revoking } = group.assignmentOf(memberId);
      const assignment = writeAssignment(union(assigned, revoking), protocols[0]!.metadata, topics);
      return {
        memberId,
        instanceId,
        clientId,
        clientHost,
        rebalanceTimeoutMs,
        sessionTimeoutMs,
        subscription,
        assignment,
      };
    },
  );
}
