import {
  ACL_OPERATIONS,
  ACL_PATTERN_TYPES,
  ACL_PERMISSIONS,
  ACL_RESOURCE_TYPES,
  ACL_WILDCARD,
  type AclBinding,
  type AclOperation,
  type AclResourceType,
  type AclsImage,
} from '@trunkline/broker-metadata';
import { addressBytes, addressText } from '../core/host-address.js';

/** A set of operations, with one bit for each of Kafka's codes. Responses encode authorized operations this way. */
export function operationBits(...operations: readonly AclOperation[]): number {
  return operations.reduce((bits, operation) => bits | (1 << ACL_OPERATIONS[operation]), 0);
}

export const ALL_OPERATIONS = -1;

const IMPLY_DESCRIBE = operationBits('Read', 'Write', 'Delete', 'Alter');
const DESCRIBE = operationBits('Describe');
const ALTER_CONFIGS = operationBits('AlterConfigs');
const DESCRIBE_CONFIGS = operationBits('DescribeConfigs');
const WRITE = operationBits('Write');
const ANY_PRINCIPAL = 'User:*';
/** No topic name contains this, so a name that ends in it matches only prefixes and the wildcard. */
const UNNAMED = '\0';

/** A principal at an address. An IPv6 address is written without abbreviations. */
export interface Subject {
  readonly principal: string;
  readonly host: string;
}

/** What a decision depends on, apart from the subject and the resource. */
export interface Policy {
  readonly acls: AclsImage | undefined;
  /** allow.everyone.if.no.acl.found */
  readonly allowsUnlisted: boolean;
}

/**
 * The operations that ACLs allow a subject on a resource. A denial wins over an allowance, and only allowances imply
 * Describe and DescribeConfigs. A resource is unlisted only if no ACL of any principal applies to it.
 */
export function permittedOperations(policy: Policy, subject: Subject, type: AclResourceType, name: string): number {
  const resourceType = ACL_RESOURCE_TYPES[type];
  if (policy.allowsUnlisted && policy.acls?.covers(resourceType, name) !== true) return ALL_OPERATIONS;
  const acls = policy.acls?.applyingTo(resourceType, name, [subject.principal, ANY_PRINCIPAL]) ?? [];
  let [allowed, denied] = [0, 0];
  for (const acl of acls) {
    if (!isAbout(acl, subject)) continue;
    if (acl.permissionType === ACL_PERMISSIONS.allow) allowed |= bitsOf(acl);
    else denied |= bitsOf(acl);
  }
  if ((allowed & IMPLY_DESCRIBE) !== 0) allowed |= DESCRIBE;
  if ((allowed & ALTER_CONFIGS) !== 0) allowed |= DESCRIBE_CONFIGS;
  return allowed & ~denied;
}

/** Whether a topic could exist that the subject may write to. It may visit every ACL. */
export function mayWriteSomeTopic(policy: Policy, subject: Subject): boolean {
  const mayWrite = (name: string): boolean => (permittedOperations(policy, subject, 'Topic', name) & WRITE) !== 0;
  if (mayWrite(UNNAMED)) return true;
  for (const acl of policy.acls ?? []) {
    if (acl.resourceType !== ACL_RESOURCE_TYPES.Topic || acl.permissionType !== ACL_PERMISSIONS.allow) continue;
    if ((bitsOf(acl) & WRITE) === 0 || !isAbout(acl, subject)) continue;
    if (mayWrite(acl.patternType === ACL_PATTERN_TYPES.prefixed ? acl.resourceName + UNNAMED : acl.resourceName)) {
      return true;
    }
  }
  return false;
}

function bitsOf({ operation }: AclBinding): number {
  return operation === ACL_OPERATIONS.All ? ALL_OPERATIONS : 1 << operation;
}

function isAbout({ principal, host }: AclBinding, subject: Subject): boolean {
  if (principal !== subject.principal && principal !== ANY_PRINCIPAL) return false;
  if (host === ACL_WILDCARD || host === subject.host) return true;
  return subject.host.includes(':') && addressText(addressBytes(`/${host}`)) === subject.host;
}
