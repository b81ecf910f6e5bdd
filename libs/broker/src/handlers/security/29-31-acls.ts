import { ApiError } from '@trunkline/kernel';
import { type AclBinding, aclMatcher, patternKey, type MetadataManager } from '@trunkline/broker-metadata';
import { CreateAcls, DeleteAcls, DescribeAcls } from '@trunkline/kafka-protocol';
import type { Authorizer } from '../../authorization/authorizer.js';
import type { BrokerConfig } from '../../config/broker-config.js';
import { handler } from '../../server/handler.js';
import { adminError } from '../admin-error.js';
import { CHANGED_MAX, requireAtMost } from '../admin/request-size.js';

interface Dependencies {
  readonly config: BrokerConfig;
  readonly metadata: MetadataManager;
  readonly authorizer?: Authorizer;
}

/** DescribeAcls (29), v1 to v3: the ACLs of this node's metadata image that match a filter, by resource pattern. */
export const describeAcls = handler<typeof DescribeAcls, Dependencies>({
  api: DescribeAcls,
  handle(request, components) {
    requireAuthorizer(components);
    const isMatch = aclMatcher(request);
    const byPattern = new Map<string, AclBinding & { readonly acls: AclBinding[] }>();
    for (const acl of components.metadata.image.acls ?? []) {
      if (!isMatch(acl)) continue;
      const key = patternKey(acl.resourceType, acl.patternType, acl.resourceName);
      byPattern.getOrInsert(key, { ...acl, acls: [] }).acls.push(acl);
    }
    return { throttleTimeMs: 0, ...adminError(undefined), resources: [...byPattern.values()] };
  },
  failed: (_request, error) => ({ throttleTimeMs: 0, ...adminError(error), resources: [] }),
});

/** CreateAcls (30), v1 to v3: creates each ACL independently. They are in force when the response is sent. */
export const createAcls = handler<typeof CreateAcls, Dependencies>({
  api: CreateAcls,
  async handle({ creations }, components) {
    requireAuthorizer(components);
    requireAtMost(creations.length, CHANGED_MAX);
    const acls = creations.map(({ resourcePatternType, ...acl }) => ({ ...acl, patternType: resourcePatternType }));
    const errors = await components.metadata.submit((controller) => controller.acls.create(acls));
    return { throttleTimeMs: 0, results: errors.map((error) => adminError(error)) };
  },
  failed: ({ creations }, error) => ({ throttleTimeMs: 0, results: creations.map(() => adminError(error)) }),
});

/** DeleteAcls (31), v1 to v3: deletes the ACLs that match each filter, and returns them. */
export const deleteAcls = handler<typeof DeleteAcls, Dependencies>({
  api: DeleteAcls,
  async handle({ filters }, components) {
    requireAuthorizer(components);
    requireAtMost(filters.length, CHANGED_MAX);
    const outcomes = await components.metadata.submit((controller) => controller.acls.delete(filters));
    const filterResults = outcomes.map(({ error, acls }) => ({
      ...adminError(error),
      matchingAcls: acls.map((acl) => ({ ...acl, ...adminError(undefined) })),
    }));
    return { throttleTimeMs: 0, filterResults };
  },
  failed: ({ filters }, error) => ({
    throttleTimeMs: 0,
    filterResults: filters.map(() => ({ ...adminError(error), matchingAcls: [] })),
  }),
});

function requireAuthorizer({ authorizer, config }: Dependencies): void {
  if (authorizer !== undefined) return;
  throw new ApiError('SECURITY_DISABLED', `Node ${config.nodeId} has no authorizer; set authorizer.class.name`);
}
