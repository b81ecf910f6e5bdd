import { ApiError } from '@trunkline/kernel';

/** READ, DELETE, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS: without an authorizer, every group operation is allowed. */
const ALL_GROUP_OPERATIONS = (1 << 3) | (1 << 6) | (1 << 8) | (1 << 10) | (1 << 11);
const NOT_REQUESTED = -2147483648;

/** The value of a response's AuthorizedOperations field. */
export function groupOperations(isRequested: boolean): number {
  return isRequested ? ALL_GROUP_OPERATIONS : NOT_REQUESTED;
}

/** Throws ApiError INVALID_GROUP_ID for an empty group id. */
export function requireGroupId(groupId: string): void {
  if (groupId === '') throw new ApiError('INVALID_GROUP_ID', 'the group id is empty');
}
