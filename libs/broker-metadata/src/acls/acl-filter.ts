import { ApiError } from '@trunkline/kernel';
import {
  ACL_OPERATIONS,
  ACL_PATTERN_TYPES,
  ACL_PERMISSIONS,
  ACL_RESOURCE_TYPES,
  ACL_WILDCARD,
  type AclBinding,
} from './acl.js';

/** The code that matches every resource type, pattern type, operation or permission. */
const ANY = 1;
/** The pattern type that selects the ACLs that apply to a resource name, wildcards and prefixes included. */
const MATCH = 2;

/** Selects ACLs, as DescribeAcls and DeleteAcls do. Null matches everything. */
export interface AclFilter {
  readonly resourceTypeFilter: number;
  readonly resourceNameFilter: string | null;
  readonly patternTypeFilter: number;
  readonly principalFilter: string | null;
  readonly hostFilter: string | null;
  readonly operation: number;
  readonly permissionType: number;
}

/** Throws INVALID_REQUEST unless `code` is one of `known` or of `extra`. */
export function requireCode(
  what: string,
  code: number,
  known: Readonly<Record<string, number>>,
  ...extra: readonly number[]
): void {
  if (extra.includes(code) || Object.values(known).includes(code)) return;
  throw new ApiError('INVALID_REQUEST', `${code} is not a valid ${what}`);
}

/** Compiles a filter. Throws INVALID_REQUEST if it has an unknown code. */
export function aclMatcher(filter: AclFilter): (acl: AclBinding) => boolean {
  const { resourceTypeFilter, patternTypeFilter, principalFilter, hostFilter, operation, permissionType } = filter;
  requireCode('resource type', resourceTypeFilter, ACL_RESOURCE_TYPES, ANY);
  requireCode('pattern type', patternTypeFilter, ACL_PATTERN_TYPES, ANY, MATCH);
  requireCode('operation', operation, ACL_OPERATIONS, ANY);
  requireCode('permission type', permissionType, ACL_PERMISSIONS, ANY);
  return (acl) =>
    (resourceTypeFilter === ANY || resourceTypeFilter === acl.resourceType) &&
    (operation === ANY || operation === acl.operation) &&
    (permissionType === ANY || permissionType === acl.permissionType) &&
    (principalFilter === null || principalFilter === acl.principal) &&
    (hostFilter === null || hostFilter === acl.host) &&
    matchesPattern(filter, acl);
}

function matchesPattern({ patternTypeFilter: type, resourceNameFilter: name }: AclFilter, acl: AclBinding): boolean {
  if (type !== ANY && type !== MATCH && type !== acl.patternType) return false;
  if (name === null || name === acl.resourceName) return true;
  if (type !== MATCH) return false;
  if (acl.patternType === ACL_PATTERN_TYPES.prefixed) return name.startsWith(acl.resourceName);
  return acl.resourceName === ACL_WILDCARD;
}
