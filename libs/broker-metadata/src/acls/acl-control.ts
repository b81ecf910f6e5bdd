import { ApiError, type Decision, type Random, type ReplicatedState, type Uuid, printable } from '@trunkline/kernel';
import { asRejection } from '../controller/topics/topic-control.js';
import type { MetadataRecord } from '../records.js';
import { type AclFilter, aclMatcher, requireCode } from './acl-filter.js';
import {
  ACL_OPERATIONS,
  ACL_PATTERN_TYPES,
  ACL_PERMISSIONS,
  ACL_RESOURCE_TYPES,
  type AclBinding,
  type AclRecord,
  CLUSTER_RESOURCE_NAME,
} from './acl.js';

/** Every node keeps all ACLs in memory. This is their estimated heap: about 60,000 ACLs with ordinary names. */
const ACL_BYTES_MAX = 48 * 1024 * 1024;
const TEXT_LENGTH_MAX = 1024;
/** The ACLs that one decision deletes at most, as in Kafka. */
const DELETED_MAX = 10_000;
/** The comparisons of a filter with an ACL that one decision makes at most, so that it cannot stall the controller. */
const COMPARISONS_MAX = 10_000_000;

/** The outcome of one filter of a deletion. */
export interface DeletedAcls {
  readonly error: ApiError | undefined;
  readonly acls: readonly AclBinding[];
}

/** Decides changes to the cluster's ACLs. */
export class AclControl implements ReplicatedState<MetadataRecord> {
  readonly #byId = new Map<Uuid, AclRecord>();
  readonly #keys = new Set<string>();
  #bytes = 0;

  constructor(private readonly random: Random) {}

  replay(record: MetadataRecord): void {
    if (record.kind === 'acl') {
      this.#byId.set(record.id, record);
      this.#keys.add(keyOf(record));
      this.#bytes += bytesOf(record);
    } else if (record.kind === 'remove-acl') {
      const acl = this.#byId.get(record.id);
      if (acl === undefined) return;
      this.#byId.delete(acl.id);
      this.#keys.delete(keyOf(acl));
      this.#bytes -= bytesOf(acl);
    }
  }

  /** Creates ACLs independently, and returns the error of each. An ACL that already exists is not an error. */
  create(acls: readonly AclBinding[]): Decision<MetadataRecord, readonly (ApiError | undefined)[]> {
    const created = new Map<string, AclRecord>();
    let bytes = this.#bytes;
    const response = acls.map((acl) => {
      try {
        validate(acl);
        const key = keyOf(acl);
        if (this.#keys.has(key) || created.has(key)) return undefined;
        if (bytes + bytesOf(acl) > ACL_BYTES_MAX) {
          throw new ApiError('POLICY_VIOLATION', 'The cluster has too many ACLs; delete some, or use prefixed ones');
        }
        bytes += bytesOf(acl);
        created.set(key, { kind: 'acl', id: this.random.uuid(), ...acl });
        return undefined;
      } catch (reason) {
        return asRejection(reason);
      }
    });
    return { records: [...created.values()], response };
  }

  /** Deletes the ACLs that match each filter. A filter deletes all of its matches or none. */
  delete(filters: readonly AclFilter[]): Decision<MetadataRecord, readonly DeletedAcls[]> {
    const all = [...this.#byId.values()];
    const deleted = new Set<Uuid>();
    let [matches, comparisons] = [0, 0];
    const response = filters.map((filter): DeletedAcls => {
      try {
        const isMatch = aclMatcher(filter);
        comparisons += all.length;
        if (comparisons > COMPARISONS_MAX) {
          throw new ApiError('POLICY_VIOLATION', 'The request has too many filters; send this one again');
        }
        const acls = all.filter(isMatch);
        if (matches + acls.length > DELETED_MAX) {
          throw new ApiError(
            'INVALID_REQUEST',
            `One request can delete at most ${DELETED_MAX} ACLs; narrow the filter`,
          );
        }
        matches += acls.length;
        for (const { id } of acls) deleted.add(id);
        return { error: undefined, acls };
      } catch (reason) {
        return { error: asRejection(reason), acls: [] };
      }
    });
    return { records: Array.from(deleted, (id) => ({ kind: 'remove-acl', id })), response };
  }
}

function validate({ resourceType, resourceName, patternType, principal, host, ...acl }: AclBinding): void {
  requireCode('resource type', resourceType, ACL_RESOURCE_TYPES);
  requireCode('pattern type', patternType, ACL_PATTERN_TYPES);
  requireCode('operation', acl.operation, ACL_OPERATIONS);
  requireCode('permission type', acl.permissionType, ACL_PERMISSIONS);
  if (Math.max(resourceName.length, principal.length, host.length) > TEXT_LENGTH_MAX) {
    const why = `The resource name, principal and host may each have ${TEXT_LENGTH_MAX} characters`;
    throw new ApiError('INVALID_REQUEST', why);
  }
  if (resourceName === '') throw new ApiError('INVALID_REQUEST', 'The resource name must not be empty');
  if (resourceType === ACL_RESOURCE_TYPES.Cluster && resourceName !== CLUSTER_RESOURCE_NAME) {
    throw new ApiError('INVALID_REQUEST', `The name of the cluster resource must be ${CLUSTER_RESOURCE_NAME}`);
  }
  if (!principal.includes(':')) {
    throw new ApiError('INVALID_REQUEST', `The principal ${printable(principal, 100)} must have the form User:name`);
  }
}

function keyOf({ resourceType, resourceName, patternType, principal, host, ...acl }: AclBinding): string {
  return JSON.stringify([resourceType, patternType, resourceName, principal, host, acl.operation, acl.permissionType]);
}

function bytesOf({ resourceName, principal, host }: AclBinding): number {
  return 640 + 4 * (resourceName.length + principal.length + host.length);
}
