import type { AssignableTopic, TopicCatalog } from '../group/group-environment.js';
import type { AssignedMember, Assignor, SubscribedTopic } from './assignors/assignor.js';
import { assignRanges } from './assignors/range.js';
import { assignUniformly } from './assignors/uniform.js';
import type { AssignorName } from './consumer-group-config.js';
import type { ConsumerGroup } from './consumer-group.js';
import type { GroupDraft } from './group-draft.js';
import { partitionCount, samePartitions } from './partitions.js';

const ASSIGNORS: Readonly<Record<AssignorName, Assignor>> = { uniform: assignUniformly, range: assignRanges };

/** What a group's subscribed topics amount to in one version of the cluster's metadata. */
interface TopicSummary {
  readonly version: number;
  readonly hash: bigint;
  readonly partitionCount: number;
}

/** By a group's set of subscribed names, which is replaced whenever a member changes. */
const summaries = new WeakMap<ReadonlySet<string>, TopicSummary>();
/** The summaries against which a group's target assignment was found to be complete. */
const verified = new WeakSet<TopicSummary>();

/** The assignor that most members ask for. The order of `enabled` breaks ties. */
export function preferredAssignor(group: ConsumerGroup, enabled: readonly AssignorName[]): AssignorName {
  const votes = new Map<string | null, number>();
  for (const [, { assignor }] of group.members()) votes.set(assignor, (votes.get(assignor) ?? 0) + 1);
  return enabled.reduce((best, name) => ((votes.get(name) ?? 0) > (votes.get(best) ?? 0) ? name : best));
}

/**
 * Whether the group needs a new epoch although no member has changed: a subscribed topic was created, deleted or grown,
 * or a crash lost a part of the target assignment.
 */
export function isOutdated(group: ConsumerGroup, topics: TopicCatalog): boolean {
  const summary = summarize(group, topics);
  if (summary.hash !== group.current.metadataHash) return true;
  if (verified.has(summary) || group.current.epoch > group.target.epoch) return false;
  let assigned = 0;
  for (const [memberId] of group.members()) assigned += partitionCount(group.targetOf(memberId));
  if (assigned !== summary.partitionCount) return true;
  verified.add(summary);
  return false;
}

export function startEpoch(draft: GroupDraft, topics: TopicCatalog): void {
  draft.setEpoch(draft.group.current.epoch + 1, summarize(draft.group, topics).hash);
}

/** Computes the target assignment of the group's epoch, unless it has one. Only changed targets are written. */
export function updateTarget(
  draft: GroupDraft,
  topics: TopicCatalog,
  enabled: readonly AssignorName[],
  wallMs: number,
): void {
  const { group } = draft;
  const { epoch } = group.current;
  if (epoch <= group.target.epoch) return;
  const members = Array.from(group.members(), ([memberId, { instanceId }]): AssignedMember => {
    return { memberId, instanceId, previous: group.targetOf(memberId) };
  });
  const targets = ASSIGNORS[preferredAssignor(group, enabled)](members, subscribedTopics(group, topics));
  members.forEach(({ memberId, previous }, at) => {
    if (!samePartitions(previous, targets[at]!)) draft.setTarget(memberId, targets[at]!);
  });
  draft.setTargetEpoch(epoch, wallMs);
}

/** Sorted by name, so that the assignment does not depend on the order of subscriptions. */
function subscribedTopics(group: ConsumerGroup, topics: TopicCatalog): readonly SubscribedTopic[] {
  const byName = new Map<string, { topic: AssignableTopic; subscribers: number[] }>();
  for (const name of [...group.subscribedTopics].toSorted()) {
    const topic = topics.byName(name);
    if (topic !== undefined) byName.set(name, { topic, subscribers: [] });
  }
  let at = 0;
  for (const [, member] of group.members()) {
    for (const name of group.topicNamesOf(member)) {
      const subscribers = byName.get(name)?.subscribers;
      if (subscribers !== undefined && subscribers.at(-1) !== at) subscribers.push(at);
    }
    at += 1;
  }
  return [...byName.values()];
}

function summarize({ subscribedTopics: names }: ConsumerGroup, topics: TopicCatalog): TopicSummary {
  const known = summaries.get(names);
  if (known?.version === topics.version) return known;
  // Two independent 32-bit sums, which do not depend on the order of the topics.
  let [high, low, count] = [0, 0, 0];
  for (const name of names) {
    const topic = topics.byName(name);
    if (topic === undefined) continue;
    const text = `${topic.partitions.length} ${topic.id}`;
    high = (high + seededHash(text, 0x9e3779b1)) | 0;
    low = (low + seededHash(text, 0x85ebca6b)) >>> 0;
    count += topic.partitions.length;
  }
  const summary = { version: topics.version, hash: (BigInt(high) << 32n) | BigInt(low), partitionCount: count };
  summaries.set(names, summary);
  return summary;
}

/** Two multipliers give the two halves of a hash that is stored with the group, so the values must not change. */
function seededHash(text: string, multiplier: number): number {
  let hash = multiplier;
  for (let at = 0; at < text.length; at++) {
    hash = Math.imul(hash ^ text.charCodeAt(at), multiplier);
    hash ^= hash >>> 15;
  }
  return hash;
}
