import { type Uuid, ZERO_UUID } from '@trunkline/kernel';
import type { DecisionContext } from '../../group/decision-context.js';
import type { GroupTypeHost } from '../../group/group-type.js';
import type { ShareGroup } from './share-group.js';
import type { ShareGroupRecord } from './share-group-records.js';
import type { ConversionStep, ShareStatePlan, ShareStateStep } from './share-requests.js';

/**
 * Turns a share group into a classic group with these commits. This is an extension of Kafka's protocol. The group
 * id stays in use throughout, so no consumer can create a new group under it.
 */
export function convertToClassic(context: DecisionContext, group: ShareGroup, { offsets }: ConversionStep): void {
  const { groupId } = group;
  const { wallMs } = context.now;
  for (const { topicId, topicName: topic, partition, offset, metadata } of offsets) {
    const value = { offset, leaderEpoch: -1, metadata, committedMs: wallMs, expiresMs: -1, topicId };
    context.record({ kind: 'offset', groupId, topic, partition, value });
  }
  // The retention of the offsets starts now, however long ago they were inherited.
  const empty = { protocolType: 'consumer', generation: 0, protocol: null, leader: null, members: [] };
  context.record({ kind: 'group', groupId, value: { ...empty, sinceMs: wallMs } });
  for (const record of group.records()) context.record({ ...record, value: null } satisfies ShareGroupRecord);
}

/**
 * A stored share group can have commits from its time as a classic group, or from an interrupted conversion. This adds
 * them to a plan for new state, and drops them once the state is stored or deleted.
 */
export function withInheritedOffsets(
  context: DecisionContext,
  host: GroupTypeHost,
  groupId: string,
  step: ShareStateStep,
  plan: ShareStatePlan,
): ShareStatePlan {
  const inherited = context.stored.get(groupId)?.offsets;
  if (inherited === undefined) return plan;
  const catalog = host.environment.topics();
  const drop = (topic: string, partitions: Iterable<number>): void => {
    for (const partition of partitions) {
      if (inherited.get(topic)?.has(partition))
        context.record({ kind: 'offset', groupId, topic, partition, value: null });
    }
  };
  if (step.kind === 'end-initialize') {
    for (const { topicId, partitions } of step.topics) drop(catalog.byId(topicId)?.name ?? '', partitions);
  }
  if (step.kind === 'begin-delete') {
    const names = (step.topicIds ?? []).flatMap((topicId) => catalog.byId(topicId)?.name ?? []);
    for (const name of new Set(names)) drop(name, inherited.get(name)?.keys() ?? []);
  }
  if (step.kind !== 'begin-initialize') return plan;
  const topics = plan.topics.map((topic) => {
    const stored = [...(inherited.get(catalog.byId(topic.topicId)?.name ?? '') ?? [])];
    const valid = stored.filter(([, { topicId, offset }]) => isSameTopic(topicId, topic.topicId) && offset >= 0n);
    if (valid.length === 0) return topic;
    const startOffsets = new Map(valid.map(([partition, { offset }]) => [partition, Number(offset)]));
    return { ...topic, isGrown: true, startOffsets };
  });
  return { ...plan, topics };
}

/** An offset that was stored without a topic id matches by the topic's name alone. */
function isSameTopic(stored: Uuid, current: Uuid): boolean {
  return stored === ZERO_UUID || stored === current;
}
