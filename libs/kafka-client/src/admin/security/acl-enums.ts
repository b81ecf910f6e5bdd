import { enumTable } from '../core/enum-table.js';

/** Operations that a principal can be granted [AclOperation]. `any` is valid only in filters. */
const OPERATIONS = enumTable('the operation', {
  any: 1,
  all: 2,
  read: 3,
  write: 4,
  create: 5,
  delete: 6,
  alter: 7,
  describe: 8,
  cluster_action: 9,
  describe_configs: 10,
  alter_configs: 11,
  idempotent_write: 12,
  create_tokens: 13,
  describe_tokens: 14,
  two_phase_commit: 15,
});
/** Resource types [ResourceType]. `any` is valid only in filters. */
const RESOURCE_TYPES = enumTable('the resource type', {
  any: 1,
  topic: 2,
  group: 3,
  cluster: 4,
  transactional_id: 5,
  delegation_token: 6,
  user: 7,
});
/** How resource names are matched [PatternType]. `any` and `match` are valid only in filters. */
const PATTERN_TYPES = enumTable('the pattern type', { any: 1, match: 2, literal: 3, prefixed: 4 });
/** Permission types [AclPermissionType]. `any` is valid only in filters. */
const PERMISSIONS = enumTable('the permission', { any: 1, deny: 2, allow: 3 });

export const ACL_ENUMS = {
  operation: OPERATIONS,
  resourceType: RESOURCE_TYPES,
  patternType: PATTERN_TYPES,
  permission: PERMISSIONS,
};

export type AclOperation = (typeof OPERATIONS.all)[number] | 'unknown';
export type AclResourceType = (typeof RESOURCE_TYPES.all)[number] | 'unknown';
export type AclPatternType = (typeof PATTERN_TYPES.all)[number] | 'unknown';
export type AclPermission = (typeof PERMISSIONS.all)[number] | 'unknown';

const NOT_REQUESTED = -2_147_483_648;

/** Decodes an authorized-operations bit field. Returns undefined if it was not requested or not reported. */
export function operationsOf(bits: number): readonly AclOperation[] | undefined {
  if (bits === NOT_REQUESTED) return undefined;
  const found: AclOperation[] = [];
  for (let bit = 0; bit < 32; bit += 1) if ((bits & (1 << bit)) !== 0) found.push(OPERATIONS.nameOf(bit));
  return found;
}
