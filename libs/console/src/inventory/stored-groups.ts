import type { ServerState } from '@trunkline/bus/engine';
import { workersGroup } from '@trunkline/kernel';
import type { GroupView } from '../cluster/api-types.js';
import { isOnBrokers } from './figures.js';
import type { StoredQueues } from './stored-queues.js';

/** The type of a group whose workers get their jobs from a broker's job store. It has no offsets. */
export const STORE_GROUP_TYPE = 'job-store';

/** Adds the workers of the job store's queues and schedules, unless the engine has listed them as groups. */
export function withStoredGroups(state: ServerState, { entries }: StoredQueues): ServerState {
  const groups = new Map(state.groups);
  for (const [queue, entry] of entries) {
    const name = workersGroup(queue);
    const isListed =
      !isOnBrokers(state, queue) && typeof entry !== 'string' && entry.channel === queue && groups.has(name);
    if (isListed || (typeof entry === 'string' && groups.has(name))) continue;
    const summary = typeof entry === 'string' ? undefined : entry.summary;
    const group: GroupView = {
      name,
      type: STORE_GROUP_TYPE,
      state: summary === undefined ? 'Unknown' : summary.workers > 0 ? 'Stable' : 'Empty',
      memberCount: summary?.workers,
      lag: summary?.unfinished,
      partitions: [],
      ...(typeof entry === 'string' && { error: entry }),
    };
    groups.set(name, group);
  }
  return { ...state, groups };
}
