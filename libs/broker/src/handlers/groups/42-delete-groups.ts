import type { GroupError } from '@trunkline/broker-coordinator';
import { DeleteGroups, errorCode } from '@trunkline/kafka-protocol';
import type { GroupCoordinator } from '../../groups/group-coordinator.js';
import { handler } from '../../server/handler.js';
import { partitionError } from '../../core/partition-error.js';
import { LARGE_ELEMENT_HEAP_BYTES } from '../../server/request-limits.js';
import type { Shares } from '../../share/shares.js';

interface Dependencies {
  readonly groups: GroupCoordinator;
  readonly shares: Shares;
}

/**
 * DeleteGroups (42), v0 to v2: deletes empty groups and their offsets.
 *
 * NON_EMPTY_GROUP and GROUP_ID_NOT_FOUND affect only their own group. A duplicated group gets one result.
 */
export const deleteGroups = handler<typeof DeleteGroups, Dependencies>({
  api: DeleteGroups,
  elementHeapBytes: LARGE_ELEMENT_HEAP_BYTES,
  async handle({ groupsNames }, components) {
    const results = [...new Set(groupsNames)].map(async (groupId) => ({
      groupId,
      errorCode: await remove(groupId, components),
    }));
    return { throttleTimeMs: 0, results: await Promise.all(results) };
  },
  failed: ({ groupsNames }, error) => ({
    throttleTimeMs: 0,
    results: [...new Set(groupsNames)].map((groupId) => ({ groupId, errorCode: errorCode(error.code) })),
  }),
});

async function remove(groupId: string, { groups, shares }: Dependencies): Promise<number> {
  try {
    if (groups.shardOf(groupId).machine.typeOf(groupId) === 'share') {
      return errorCode(await shares.groupState.deleteGroup(groupId));
    }
    const error = await groups
      .shardOf(groupId)
      .submit<GroupError>((reply) => ({ kind: 'delete-group', request: { groupId }, reply }));
    return errorCode(error);
  } catch (reason) {
    return errorCode(partitionError(reason).code);
  }
}
