import { type Admin, isRoutedMember } from '@trunkline/kafka-client';
import { asTrunklineError } from '../errors.js';

const OPTIONS = { timeoutMs: 5_000 };

/** The number of a group's members that get requests only through the call's topic; 0 if the group does not exist. */
export async function countUnroutedMembers(admin: Admin, group: string): Promise<number> {
  const found = (await admin.groups.describeClassic([group], OPTIONS)).get(group);
  if (found?.ok === true)
    return found.value.members.filter(({ metadataBytes }) => !isRoutedMember(metadataBytes)).length;
  if (found?.error.is('GROUP_ID_NOT_FOUND') !== true) throw asTrunklineError(found?.error);
  return 0;
}
