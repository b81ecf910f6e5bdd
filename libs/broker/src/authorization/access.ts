import { ApiError, type Uuid } from '@trunkline/kernel';
import {
  ACL_OPERATIONS,
  type AclOperation,
  type AclResourceType,
  CLUSTER_RESOURCE_NAME,
} from '@trunkline/broker-metadata';
import type { AuditedRequest } from './audit-log.js';
import type { Authorizer } from './authorizer.js';
import { ALL_OPERATIONS } from './permissions.js';

/** The resource types that requests name. */
export type ResourceType = Extract<AclResourceType, 'Topic' | 'Group' | 'Cluster' | 'TransactionalId'>;

/** The error of a denial. It is the same whether or not the resource exists. */
export const DENIED: Readonly<Record<ResourceType, ApiError>> = {
  Topic: new ApiError('TOPIC_AUTHORIZATION_FAILED', 'Not authorized to access the topic'),
  Group: new ApiError('GROUP_AUTHORIZATION_FAILED', 'Not authorized to access the group'),
  Cluster: new ApiError('CLUSTER_AUTHORIZATION_FAILED', 'Not authorized for this operation on the cluster'),
  TransactionalId: new ApiError('TRANSACTIONAL_ID_AUTHORIZATION_FAILED', 'Not authorized to use the transactional id'),
};

const UNKNOWN_TOPIC_ID = new ApiError('UNKNOWN_TOPIC_ID', 'No topic has this id');

/**
 * The rights of one request. `check` and `enforce` are for what the client asked for by name, and record a denial in
 * the audit log. `allows` is for filtering listings, and does not.
 */
export class Access implements AuditedRequest {
  readonly isSuperUser: boolean;

  constructor(
    readonly authorizer: Authorizer,
    readonly api: string,
    readonly principal: string,
    readonly clientHost: string,
    readonly clientId: string | null,
  ) {
    this.isSuperUser = authorizer.isSuperUser(principal);
  }

  /** The allowed operations on a resource, as bits. */
  operations(type: ResourceType, name = CLUSTER_RESOURCE_NAME): number {
    return this.isSuperUser ? ALL_OPERATIONS : this.authorizer.operations(this.principal, this.clientHost, type, name);
  }

  allows(operation: AclOperation, type: ResourceType, name = CLUSTER_RESOURCE_NAME): boolean {
    return (this.operations(type, name) & (1 << ACL_OPERATIONS[operation])) !== 0;
  }

  /** Returns the error of a denial, or undefined. */
  check(operation: AclOperation, type: ResourceType, name = CLUSTER_RESOURCE_NAME): ApiError | undefined {
    if (this.allows(operation, type, name)) return undefined;
    this.authorizer.audit.denied(this, operation, type, name);
    return DENIED[type];
  }

  /** An id that is not in the metadata image is rejected too, because the replicas learn of a new topic earlier. */
  checkTopicId(operation: AclOperation, topicId: Uuid): ApiError | undefined {
    if (this.isSuperUser) return undefined;
    const topic = this.authorizer.metadata.image.topics.byId(topicId);
    return topic === undefined ? UNKNOWN_TOPIC_ID : this.check(operation, 'Topic', topic.name);
  }

  enforce(operation: AclOperation, type: ResourceType, name = CLUSTER_RESOURCE_NAME): void {
    const error = this.check(operation, type, name);
    if (error !== undefined) throw error;
  }

  enforceTopicId(operation: AclOperation, topicId: Uuid): void {
    const error = this.checkTopicId(operation, topicId);
    if (error !== undefined) throw error;
  }

  /** The authorized-operations field of a response. As in Kafka, the cluster's is empty without Describe on it. */
  reported(supported: number, type: ResourceType, name = CLUSTER_RESOURCE_NAME): number {
    if (type === 'Cluster' && !this.allows('Describe', type)) return 0;
    return this.operations(type, name) & supported;
  }
}
