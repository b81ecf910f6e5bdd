import type { Reply } from '../state-machine.js';
import type { GroupEnvironment } from './group-environment.js';
import type { StoredOffset } from './group-records.js';
import type { LiveGroup } from './live-group.js';
import type { DeleteOffsetsAnswer, DeleteOffsetsRequest, GroupError } from './requests.js';
import { CONSUMER_PROTOCOL_TYPE } from './subscription.js';
import type { DecisionContext } from './decision-context.js';

/** The properties of a group that expiry depends on. */
type GroupView = Pick<LiveGroup, 'phase' | 'protocolType' | 'sinceMs' | 'subscribedTopics'> & {
  readonly pendingIds: { readonly size: number };
  isSubscribedTo(topic: string): boolean;
};

function removeOffset(context: DecisionContext, groupId: string, topic: string, partition: number): void {
  context.record({ kind: 'offset', groupId, topic, partition, value: null });
}

/** Writes tombstones for the group's committed and pending offsets of a topic. */
function removeTopic(context: DecisionContext, groupId: string, topic: string): void {
  const committed = context.stored.get(groupId)?.offsets.get(topic)?.keys() ?? [];
  const partitions = new Set([...committed, ...context.stored.pending.partitionsOf(groupId, topic)]);
  for (const partition of partitions) removeOffset(context, groupId, topic, partition);
}

/** Writes tombstones for the group and all its offsets, including pending ones. */
export function removeGroup(context: DecisionContext, groupId: string): void {
  const entry = context.stored.get(groupId);
  if (entry === undefined) return;
  const topics = new Set([...entry.offsets.keys(), ...context.stored.pending.topicsOf(groupId)]);
  for (const topic of topics) removeTopic(context, groupId, topic);
  if (entry.group !== null) context.record({ kind: 'group', groupId, value: null });
}

/** Handles DeleteGroups. Only a group without members can be deleted. */
export function decideDeleteGroup(
  context: DecisionContext,
  group: LiveGroup | undefined,
  groupId: string,
  reply: Reply<GroupError>,
): void {
  if (group === undefined && context.stored.get(groupId) === undefined) context.respond(reply, 'GROUP_ID_NOT_FOUND');
  else if (group !== undefined && group.phase !== 'Empty') context.respond(reply, 'NON_EMPTY_GROUP');
  else {
    group?.pendingIds.clear();
    removeGroup(context, groupId);
    context.respond(reply, 'NONE');
  }
}

/**
 * Handles OffsetDelete. It is rejected for subscribed topics, and for non-empty groups that are not consumer groups.
 */
export function decideDeleteOffsets(
  context: DecisionContext,
  group: Pick<GroupView, 'phase' | 'protocolType' | 'isSubscribedTo'> | undefined,
  request: DeleteOffsetsRequest,
  reply: Reply<DeleteOffsetsAnswer>,
): void {
  const { groupId, partitions } = request;
  const entry = context.stored.get(groupId);
  if (entry === undefined && group === undefined) {
    context.respond(reply, { error: 'GROUP_ID_NOT_FOUND', partitions: [] });
    return;
  }
  if (group !== undefined && group.phase !== 'Empty' && group.protocolType !== CONSUMER_PROTOCOL_TYPE) {
    context.respond(reply, { error: 'NON_EMPTY_GROUP', partitions: [] });
    return;
  }
  const errors = partitions.map(({ topic, partition }): GroupError => {
    if (group?.isSubscribedTo(topic) === true) return 'GROUP_SUBSCRIBED_TO_TOPIC';
    const isCommitted = entry?.offsets.get(topic)?.has(partition) === true;
    if (isCommitted || context.stored.pending.has(groupId, topic, partition))
      removeOffset(context, groupId, topic, partition);
    return 'NONE';
  });
  context.respond(reply, { error: 'NONE', partitions: errors });
}

/** Removes the offsets of deleted topics, whether or not the group has members. */
export function decideForgetTopics(
  context: DecisionContext,
  groupId: string,
  topics: ReadonlySet<string>,
  reply: Reply<void>,
): void {
  for (const topic of topics) removeTopic(context, groupId, topic);
  context.respond(reply, undefined);
}

/**
 * Removes offsets whose retention has passed (KIP-211), and an empty group that has no offsets left.
 *
 * The offsets of an empty group expire together, counted from when it became empty. In an offsets-only group each
 * expires counted from its commit. The same holds in a stable consumer group, for topics it no longer subscribes to.
 * A pending offset keeps its partition's committed offset and its group.
 */
export function decideExpire(
  context: DecisionContext,
  groupId: string,
  group: GroupView | undefined,
  environment?: GroupEnvironment,
): void {
  const entry = context.stored.get(groupId);
  if (entry === undefined) return;
  const { pending } = context.stored;
  let left = entry.offsetCount + pending.countOf(groupId);
  for (const [topic, partitions] of entry.offsets) {
    if (group?.isSubscribedTo(topic) === true) continue;
    const retentionMs =
      context.config.offsetsRetentionMs + (environment?.extraOffsetRetentionMs?.(groupId, topic) ?? 0);
    for (const [partition, stored] of partitions) {
      if (!isExpired(context, group, stored, retentionMs) || pending.has(groupId, topic, partition)) continue;
      removeOffset(context, groupId, topic, partition);
      left -= 1;
    }
  }
  const isEmpty = group === undefined || (group.phase === 'Empty' && group.pendingIds.size === 0);
  if (left === 0 && isEmpty && entry.group !== null) context.record({ kind: 'group', groupId, value: null });
}

function isExpired(
  context: DecisionContext,
  group: GroupView | undefined,
  stored: StoredOffset,
  retentionMs: number,
): boolean {
  const fromMs = retentionStartsMs(group, stored);
  if (fromMs === undefined) return false;
  const { wallMs } = context.now;
  return stored.expiresMs === -1 ? wallMs - fromMs >= retentionMs : wallMs >= stored.expiresMs;
}

/** Returns when the offset's retention period started, or undefined if the group's offsets cannot expire now. */
function retentionStartsMs(group: GroupView | undefined, stored: StoredOffset): number | undefined {
  if (group === undefined || group.protocolType === null) return stored.committedMs;
  if (group.phase === 'Empty') return group.sinceMs === -1 ? stored.committedMs : group.sinceMs;
  const isKnownConsumer = group.phase === 'Stable' && group.subscribedTopics !== undefined;
  return isKnownConsumer ? stored.committedMs : undefined;
}
