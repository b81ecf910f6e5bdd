import { ApiError } from '@trunkline/kernel';
import type { ListedGroup } from '@trunkline/broker-coordinator';
import { ListGroups, errorCode } from '@trunkline/kafka-protocol';
import type { GroupCoordinator } from '../../groups/group-coordinator.js';
import { handler } from '../../server/handler.js';

interface Dependencies {
  readonly groups: GroupCoordinator;
}

const CLASSIC = 'classic';

/**
 * ListGroups (16), v0 to v5: lists the groups that this node coordinates, filtered by state (v4+, KIP-518) and type
 * (v5+, KIP-848).
 *
 * Filters ignore case. An unknown state or type matches nothing, and an empty filter matches everything. While a shard
 * is loading the list would be incomplete, so the request gets COORDINATOR_LOAD_IN_PROGRESS.
 */
export const listGroups = handler<typeof ListGroups, Dependencies>({
  api: ListGroups,
  handle({ statesFilter, typesFilter }, components) {
    const states = lowerCased(statesFilter);
    const types = lowerCased(typesFilter);
    const groups: ListedGroup[] = [];
    for (const shard of components.groups.shards()) {
      for (const group of listed(() => shard.machine.list(shard.now))) groups.push(group);
    }
    const isWanted = ({ phase, state = phase, type = CLASSIC }: ListedGroup): boolean =>
      (states.size === 0 || states.has(state.toLowerCase())) && (types.size === 0 || types.has(type));
    return {
      errorCode: 0,
      groups: groups.filter(isWanted).map(({ groupId, protocolType, phase, state = phase, type = CLASSIC }) => ({
        groupId,
        protocolType,
        groupState: state,
        groupType: type,
      })),
    };
  },
  failed: (_request, error) => ({ errorCode: errorCode(error.code), groups: [] }),
});

function lowerCased(filter: readonly string[]): ReadonlySet<string> {
  return new Set(filter.map((word) => word.toLowerCase()));
}

/** A shard that this node no longer leads has no groups. */
function listed(list: () => readonly ListedGroup[]): readonly ListedGroup[] {
  try {
    return list();
  } catch (reason) {
    if (reason instanceof ApiError && reason.code === 'NOT_COORDINATOR') return [];
    throw reason;
  }
}
