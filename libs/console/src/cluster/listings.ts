import type { ServerState, TopicState } from '@trunkline/bus/engine';
import { sizeOf, storedRanges } from '@trunkline/bus/internal';
import { workersGroup } from '@trunkline/kernel';
import { HttpError } from '../core/route.js';
import type { Inventory } from '../inventory/inventory.js';
import { isOffline, isUnderReplicated, sumIfKnown } from '../inventory/figures.js';
import { STORE_GROUP_TYPE } from '../inventory/stored-groups.js';
import type { GroupSummary, GroupView, Listing, TopicDetails, TopicSummary } from './api-types.js';

/** Only the listed topics have their offsets looked up. A filter finds the others. */
const ITEMS_MAX = 250;

export interface TopicFilter {
  readonly q: string;
  readonly includesInternal: boolean;
  /** Only topics with an offline or under-replicated partition, including internal ones. */
  readonly onlyDegraded: boolean;
}

export async function listTopics(inventory: Inventory, filter: TopicFilter): Promise<Listing<TopicSummary>> {
  const { topics, groups, groupsError } = await inventory.clusterWithWorkers();
  const isWanted = ({ isInternal, partitions }: TopicState): boolean =>
    filter.onlyDegraded
      ? partitions.some((each) => isOffline(each) || isUnderReplicated(each))
      : filter.includesInternal || !isInternal;
  const matches = named([...topics.values()], filter.q).filter(isWanted);
  const readers = new Map<string, number>();
  for (const { partitions } of groups.values()) {
    for (const topic of new Set(partitions.map((each) => each.topic)))
      readers.set(topic, (readers.get(topic) ?? 0) + 1);
  }
  for (const name of topics.keys()) {
    if (groups.get(workersGroup(name))?.type === STORE_GROUP_TYPE) readers.set(name, (readers.get(name) ?? 0) + 1);
  }
  const jobs = await inventory.storedJobCounts();
  const items = (await inventory.inspector.withOffsets(matches.slice(0, ITEMS_MAX))).map((topic) => {
    const { name, isInternal, partitions } = topic;
    const ranges = storedRanges(topic);
    return {
      name,
      isInternal,
      partitions: partitions.length,
      replicationFactor: partitions[0]?.replicas?.length,
      underReplicated: partitions.filter(isUnderReplicated).length,
      offline: partitions.filter(isOffline).length,
      messages: jobs.has(name) ? jobs.get(name) : ranges && sizeOf(ranges),
      groups: groupsError === undefined ? (readers.get(name) ?? 0) : undefined,
    };
  });
  return { items, total: matches.length };
}

export async function describeTopic(inventory: Inventory, name: string): Promise<TopicDetails> {
  const { topics, groups, groupsError } = await inventory.clusterWithWorkers();
  const known = topics.get(name);
  if (known === undefined) throw new HttpError(404, `There is no topic ${name}.`);
  const [topic = known] = await inventory.inspector.withOffsets([known]);
  const readers = [...groups.values()].flatMap((group) => {
    if (group.type === STORE_GROUP_TYPE && group.name === workersGroup(name)) return [summaryOf(group)];
    const own = group.partitions.filter((each) => each.topic === name);
    return own.length === 0 ? [] : [{ ...summaryOf(group), lag: sumIfKnown(own.map(({ lag }) => lag)) }];
  });
  return { ...topic, groups: readers, groupsError };
}

/** Lists the groups with an unknown lag first, and then the others by descending lag. */
export function listGroups({ groups, groupsError, isGroupListPartial }: ServerState, q: string): Listing<GroupSummary> {
  if (groupsError !== undefined && isGroupListPartial !== true)
    throw new HttpError(503, `The groups cannot be listed: ${groupsError}`);
  const matches = named([...groups.values()], q).sort(
    (a, b) => (b.lag ?? Number.MAX_VALUE) - (a.lag ?? Number.MAX_VALUE),
  );
  return { items: matches.slice(0, ITEMS_MAX).map(summaryOf), total: matches.length };
}

function summaryOf({ name, type, state, isPaused, memberCount, lag, error }: GroupView): GroupSummary {
  return { name, type, state, isPaused, memberCount, lag, error };
}

function named<Item extends { readonly name: string }>(items: readonly Item[], q: string): Item[] {
  const wanted = q.trim().toLowerCase();
  return items.filter(({ name }) => name.toLowerCase().includes(wanted)).sort((a, b) => (a.name < b.name ? -1 : 1));
}
