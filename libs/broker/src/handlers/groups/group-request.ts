import { ApiError } from '@trunkline/kernel';

/** Throws ApiError INVALID_GROUP_ID for an empty group id. */
export function requireGroupId(groupId: string): void {
  if (groupId === '') throw new ApiError('INVALID_GROUP_ID', 'the group id is empty');
}
