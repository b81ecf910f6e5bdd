import type { Uuid } from '@trunkline/kernel';

/** Kafka's codes of the resource types that an ACL can name. */
export const ACL_RESOURCE_TYPES = {
  Topic: 2,
  Group: 3,
  Cluster: 4,
  TransactionalId: 5,
  DelegationToken: 6,
  User: 7,
} as const;
export type AclResourceType = keyof typeof ACL_RESOURCE_TYPES;

/** Kafka's codes of the operations that an ACL can name. */
export const ACL_OPERATIONS = {
  All: 2,
  Read: 3,
  Write: 4,
  Create: 5,
  Delete: 6,
  Alter: 7,
  Describe: 8,
  ClusterAction: 9,
  DescribeConfigs: 10,
  AlterConfigs: 11,
  IdempotentWrite: 12,
  CreateTokens: 13,
  DescribeTokens: 14,
  TwoPhaseCommit: 15,
} as const;
export type AclOperation = keyof typeof ACL_OPERATIONS;

export const ACL_PATTERN_TYPES = { literal: 3, prefixed: 4 } as const;
export const ACL_PERMISSIONS = { deny: 2, allow: 3 } as const;

/** As a literal resource name or a host, it matches all. */
export const ACL_WILDCARD = '*';
/** The name of the only resource of the type Cluster. */
export const CLUSTER_RESOURCE_NAME = 'kafka-cluster';

/** An ACL, with Kafka's numeric codes. */
export interface AclBinding {
  readonly resourceType: number;
  readonly resourceName: string;
  readonly patternType: number;
  readonly principal: string;
  readonly host: string;
  readonly operation: number;
  readonly permissionType: number;
}

/** Creates an ACL. */
export interface AclRecord extends AclBinding {
  readonly kind: 'acl';
  readonly id: Uuid;
}

/** Deletes an ACL. */
export interface RemoveAclRecord {
  readonly kind: 'remove-acl';
  readonly id: Uuid;
}

/** Identifies the resource pattern of an ACL. */
export function patternKey(resourceType: number, patternType: number, resourceName: string): string {
  return `${resourceType} ${patternType} ${resourceName}`;
}
