import type { Uuid } from '@trunkline/kernel';
import type { ConsumerGroup } from './consumer-group.js';
import type { CurrentAssignment } from './consumer-records.js';
import type { GroupDraft } from './group-draft.js';
import {
  type AnyPartitions,
  NO_PARTITIONS,
  type Partitions,
  addOwned,
  addPartition,
  contains,
  partitionCount,
  somePartition,
} from './partitions.js';

/**
 * Moves a member one step towards its target assignment. It first revokes what it must give up, in its old epoch. Then
 * it advances to the target epoch, and gets each new partition once no other member owns it.
 *
 * @param reported The partitions that the member says it owns, or null if the request does not say.
 */
export function reconcile(draft: GroupDraft, memberId: string, reported: Partitions | null): void {
  const { group } = draft;
  const current = group.assignmentOf(memberId);
  if (current.state === 'stable' && current.epoch === group.target.epoch) return;
  if (current.state === 'unrevoked' && mayOwnAny(reported, current.revoking)) return;
  const next = nextAssignment(group, memberId, reported);
  const isWaiting =
    current.state === 'unreleased' &&
    next.state === 'unreleased' &&
    next.epoch === current.epoch &&
    partitionCount(next.assigned) === partitionCount(current.assigned);
  if (!isWaiting) draft.setAssignment(memberId, next);
}

function nextAssignment(group: ConsumerGroup, memberId: string, reported: Partitions | null): CurrentAssignment {
  const current = group.assignmentOf(memberId);
  const target = group.targetOf(memberId);
  const assigned = new Map<Uuid, Map<number, number>>();
  const revoking = new Map<Uuid, Map<number, number>>();
  for (const [topicId, epochs] of current.assigned) {
    for (const [partition, since] of epochs) {
      addOwned(contains(target, topicId, partition) ? assigned : revoking, topicId, partition, since);
    }
  }
  const previousEpoch = current.epoch;
  if (revoking.size > 0 && mayOwnAny(reported, revoking)) {
    return { epoch: current.epoch, previousEpoch, state: 'unrevoked', assigned, revoking };
  }
  const { epoch } = group.target;
  for (const [topicId, partitions] of availablePartitions(group, memberId)) {
    for (const partition of partitions) addOwned(assigned, topicId, partition, epoch);
  }
  const state = partitionCount(assigned) === partitionCount(target) ? 'stable' : 'unreleased';
  return { epoch, previousEpoch, state, assigned, revoking: NO_PARTITIONS };
}

/** The partitions of a member's target that are not assigned to it yet, and that no other member owns. */
export function availablePartitions(group: ConsumerGroup, memberId: string): Partitions {
  const { assigned } = group.assignmentOf(memberId);
  const wanted = new Map<Uuid, Set<number>>();
  for (const [topicId, partitions] of group.targetOf(memberId)) {
    for (const partition of partitions) {
      if (!contains(assigned, topicId, partition)) addPartition(wanted, topicId, partition);
    }
  }
  for (const [otherId] of group.members()) {
    if (wanted.size === 0) break;
    if (otherId === memberId) continue;
    const other = group.assignmentOf(otherId);
    removeAll(wanted, other.assigned);
    removeAll(wanted, other.revoking);
  }
  return wanted;
}

function removeAll(from: Map<Uuid, Set<number>>, owned: AnyPartitions): void {
  for (const [topicId, partitions] of owned) {
    const remaining = from.get(topicId);
    if (remaining === undefined) continue;
    for (const partition of partitions.keys()) remaining.delete(partition);
    if (remaining.size === 0) from.delete(topicId);
  }
}

function mayOwnAny(reported: Partitions | null, partitions: AnyPartitions): boolean {
  return reported === null || somePartition(partitions, (topicId, index) => contains(reported, topicId, index));
}
