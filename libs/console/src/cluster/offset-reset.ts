import { type Admin, KafkaError, type OffsetTarget, offsetsAt } from '@trunkline/client';
import { missingRight } from '../core/denial.js';
import { HttpError } from '../core/route.js';
import type { Inventory } from '../inventory/inventory.js';
import { type ClusterState, sum } from '../inventory/source.js';
import { STORE_GROUP_TYPE } from '../inventory/stored-groups.js';
import type { GroupView, OffsetMove, ResetPreview } from './api-types.js';

/** The changes that would move a group to `target`, in one topic or in all that it reads. */
export async function previewReset(
  inventory: Inventory,
  name: string,
  target: OffsetTarget,
  onlyTopic: string | undefined,
): Promise<ResetPreview> {
  const { admin, state, group } = await currentGroup(inventory, name);
  const partitions = group.partitions.filter(({ topic }) => onlyTopic === undefined || topic === onlyTopic);
  if (partitions.length === 0) {
    throw new HttpError(409, `The group ${name} has no offsets${onlyTopic === undefined ? '' : ` in ${onlyTopic}`}.`);
  }
  const targets = await offsetsAt(admin, partitions, target);
  let replayed = 0;
  const moves = partitions.flatMap(({ topic, partition, position: from, end, lag }) => {
    const to = targets.get(`${topic}/${partition}`);
    if (to === undefined) throw new HttpError(503, `The offsets of ${topic}/${partition} are unavailable.`);
    // A share group may have finished messages after its position, and a reset forgets that.
    const finished = group.type === 'share' ? Math.max(0, Math.min(end - from - lag, end - to)) : 0;
    replayed += Math.max(0, from - to) + finished;
    return to === from && finished === 0 ? [] : [{ topic, partition, from, to }];
  });
  return {
    moves,
    replayed,
    skipped: sum(moves.map(({ from, to }) => Math.max(0, to - from))),
    blocker: blockerOf(state, group, moves),
  };
}

/** Applies the moves of a preview. It changes nothing if the group has moved since then. */
export async function applyReset(inventory: Inventory, name: string, moves: readonly OffsetMove[]): Promise<void> {
  const { admin, state, group } = await currentGroup(inventory, name);
  const blocker = blockerOf(state, group, moves);
  if (blocker !== undefined) throw new HttpError(409, blocker);
  const positions = new Map(group.partitions.map((each) => [`${each.topic}/${each.partition}`, each.position]));
  for (const { topic, partition, from, to } of moves) {
    const { start = 0, end = 0 } = state.topics.get(topic)?.partitions[partition] ?? {};
    if (positions.get(`${topic}/${partition}`) !== from || to < start || to > end) {
      const changed = `The offsets of ${topic}/${partition} no longer match the preview.`;
      throw new HttpError(409, `${changed} Nothing was changed. Preview the reset again.`);
    }
  }
  const offsets = moves.map(({ topic, partition, to }) => ({ topic, partition, offset: to, startOffset: to }));
  try {
    (await (group.type === 'share' ? admin.shareGroups : admin.groups).alterOffsets(name, offsets)).check();
  } catch (reason) {
    if (reason instanceof KafkaError && reason.is('GROUP_AUTHORIZATION_FAILED')) {
      throw missingRight(`grant Read on the group ${name}.`, { cause: reason });
    }
    if (!(reason instanceof KafkaError && reason.is('UNKNOWN_MEMBER_ID', 'NON_EMPTY_GROUP'))) throw reason;
    throw new HttpError(409, activeGroupText(name), { cause: reason });
  } finally {
    inventory.invalidate();
  }
}

/** Responds with 404 if the group does not exist. */
export function requireGroup({ groups, groupsError }: ClusterState, name: string): GroupView {
  const group = groups.get(name);
  if (group !== undefined) return group;
  if (groupsError !== undefined) throw new HttpError(503, `The groups cannot be listed: ${groupsError}`);
  throw new HttpError(404, `There is no group ${name}.`);
}

async function currentGroup(
  inventory: Inventory,
  name: string,
): Promise<{ readonly admin: Admin; readonly state: ClusterState; readonly group: GroupView }> {
  const { admin } = inventory;
  if (admin === undefined) throw new HttpError(501, 'Offsets can be reset only on a Kafka-protocol cluster.');
  inventory.invalidate();
  const state = await inventory.clusterWithWorkers();
  const group = requireGroup(state, name);
  if (group.type === STORE_GROUP_TYPE)
    throw new HttpError(
      409,
      `The group ${name} belongs to the job store and has no offsets. Use the page of its queue.`,
    );
  if (group.error !== undefined) throw new HttpError(503, `The group ${name} cannot be read: ${group.error}`);
  return { admin, state, group };
}

function blockerOf({ topics }: ClusterState, group: GroupView, moves: readonly OffsetMove[]): string | undefined {
  if (group.memberCount > 0) return activeGroupText(group.name);
  const queue = /^(.+)\.workers$/.exec(group.name)?.[1];
  if (queue === undefined || !topics.has(`${queue}.tl-jobs`) || moves.every(({ from, to }) => to <= from))
    return undefined;
  return `${queue} is a tracked queue, so skipped jobs would stay waiting indefinitely. Cancel them instead.`;
}

function activeGroupText(name: string): string {
  return `The group ${name} has active members. Stop its consumers before you reset its offsets.`;
}
