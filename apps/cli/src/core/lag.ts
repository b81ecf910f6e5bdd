import { type Admin, type PartitionLag, groupLags } from '@trunkline/kafka-client';

export { type PartitionLag, groupLags as lagsOfGroups, partitionOffsets as listOffsets } from '@trunkline/kafka-client';

/** Returns the committed offsets and lag of groups that are not share groups. */
export function lagsOf(
  admin: Admin,
  groupIds: readonly string[],
): Promise<ReadonlyMap<string, readonly PartitionLag[]>> {
  return groupLags(
    admin,
    groupIds.map((groupId) => ({ groupId, type: undefined })),
  );
}

export function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, one) => total + one, 0);
}
