import { CreateAcls, DeleteAcls, DescribeAcls } from '@trunkline/kafka-protocol';
import { KafkaError } from '../../error.js';
import {
  ACL_ENUMS,
  type AclOperation,
  type AclPatternType,
  type AclPermission,
  type AclResourceType,
} from './acl-enums.js';
import type { CallOptions } from '../admin-options.js';
import { type AdminScope, AdminCall } from '../core/admin-call.js';
import { noValue } from '../core/numbers.js';
import { type KeyKind, type Outcome, Outcomes, failed, succeeded } from '../core/outcome.js';
import { execute, executeOne } from '../core/execute.js';
import { toAnyBroker, toController } from '../core/routes.js';

/** An ACL: allows or denies a principal an operation on a resource. */
export interface AclBinding {
  readonly resourceType: AclResourceType;
  /** `*` matches every resource of the type. The cluster's name is `kafka-cluster`. */
  readonly resourceName: string;
  /** `literal` or `prefixed`. */
  readonly patternType: AclPatternType;
  /** For example `User:alice`. `User:*` matches every user. */
  readonly principal: string;
  /** An IP address, or `*` for any host. */
  readonly host: string;
  readonly operation: AclOperation;
  readonly permission: AclPermission;
}

/** An omitted field matches everything. `patternType: 'match'` finds every ACL that applies to the named resource. */
export type AclFilter = Partial<AclBinding>;

/** Also used for bindings, because a binding is a filter with every field set. */
const BINDING: KeyKind<AclFilter> = {
  id: (acl) => JSON.stringify(FIELDS.map((field) => acl[field] ?? null)),
  text: (acl) => `acl ${FIELDS.map((field) => acl[field] ?? 'any').join(' ')}`,
};
const FIELDS = ['resourceType', 'resourceName', 'patternType', 'principal', 'host', 'operation', 'permission'] as const;

/** Manages ACLs. Calls fail with SECURITY_DISABLED if the brokers have no authorizer. */
export class AdminAcls {
  readonly #scope: AdminScope;

  constructor(scope: AdminScope) {
    this.#scope = scope;
  }

  /** Creates ACLs. Creating one that already exists is not an error. */
  async create(bindings: readonly AclBinding[], options: CallOptions = {}): Promise<Outcomes<AclBinding, void>> {
    const call = new AdminCall(this.#scope, options);
    return execute<AclBinding, void>(call, {
      kind: BINDING,
      keys: bindings,
      route: toController(call),
      request: async ({ target, keys }, tracker) => {
        const creations = keys.map((binding) => {
          const { resourceType, resourceName, patternType, ...entry } = onWire(binding);
          return { resourceType, resourceName, resourcePatternType: patternType, ...entry };
        });
        const { body } = await call.request(target, CreateAcls, { creations });
        // The results carry no names; they are in request order.
        for (const [index, { errorCode, errorMessage }] of body.results.entries()) {
          const binding = keys[index];
          if (binding !== undefined) tracker.complete(binding, errorCode, errorMessage, noValue);
        }
      },
    });
  }

  /** Returns the ACLs that match the filter. */
  async describe(filter: AclFilter = {}, options: CallOptions = {}): Promise<readonly AclBinding[]> {
    const call = new AdminCall(this.#scope, options);
    return executeOne(call, 'acls', toAnyBroker, async (target) => {
      const { body } = await call.request(target, DescribeAcls, filterOnWire(filter));
      KafkaError.check(body.errorCode, 'acls', body.errorMessage);
      return body.resources.flatMap(({ acls, ...resource }) =>
        acls.map((entry) => fromWire({ ...resource, ...entry })),
      );
    });
  }

  /** Deletes matching ACLs. Each filter's outcome lists the ACLs it matched and whether each was deleted. */
  async delete(
    filters: readonly AclFilter[],
    options: CallOptions = {},
  ): Promise<Outcomes<AclFilter, Outcomes<AclBinding, void>>> {
    const call = new AdminCall(this.#scope, options);
    return execute<AclFilter, Outcomes<AclBinding, void>>(call, {
      kind: BINDING,
      keys: filters,
      route: toController(call),
      request: async ({ target, keys }, tracker) => {
        const { body } = await call.request(target, DeleteAcls, { filters: keys.map(filterOnWire) });
        for (const [index, { errorCode, errorMessage, matchingAcls }] of body.filterResults.entries()) {
          const filter = keys[index];
          if (filter === undefined) break;
          tracker.complete(
            filter,
            errorCode,
            errorMessage,
            () => new Outcomes<AclBinding, void>(BINDING, matchingAcls.map(deleted)),
          );
        }
      },
    });
  }
}

interface WireAcl {
  readonly resourceType: number;
  readonly resourceName: string;
  readonly patternType: number;
  readonly principal: string;
  readonly host: string;
  readonly operation: number;
  readonly permissionType: number;
}

interface WireFilter {
  readonly resourceTypeFilter: number;
  readonly resourceNameFilter: string | null;
  readonly patternTypeFilter: number;
  readonly principalFilter: string | null;
  readonly hostFilter: string | null;
  readonly operation: number;
  readonly permissionType: number;
}

function onWire(binding: AclBinding): WireAcl {
  const { resourceType, resourceName, patternType, principal, host, operation, permission } = binding;
  const wildcard = [resourceType, patternType, operation, permission].find(
    (name) => name === 'any' || name === 'match',
  );
  if (wildcard !== undefined) {
    throw new KafkaError('MISUSE', `'${wildcard}' is valid only in ACL filters`, { about: BINDING.text(binding) });
  }
  return {
    resourceType: ACL_ENUMS.resourceType.codeOf(requireKnown(resourceType)),
    resourceName,
    patternType: ACL_ENUMS.patternType.codeOf(requireKnown(patternType)),
    principal,
    host,
    operation: ACL_ENUMS.operation.codeOf(requireKnown(operation)),
    permissionType: ACL_ENUMS.permission.codeOf(requireKnown(permission)),
  };
}

function filterOnWire(filter: AclFilter): WireFilter {
  const { resourceType = 'any', patternType = 'any', operation = 'any', permission = 'any' } = filter;
  return {
    resourceTypeFilter: ACL_ENUMS.resourceType.codeOf(requireKnown(resourceType)),
    resourceNameFilter: filter.resourceName ?? null,
    patternTypeFilter: ACL_ENUMS.patternType.codeOf(requireKnown(patternType)),
    principalFilter: filter.principal ?? null,
    hostFilter: filter.host ?? null,
    operation: ACL_ENUMS.operation.codeOf(requireKnown(operation)),
    permissionType: ACL_ENUMS.permission.codeOf(requireKnown(permission)),
  };
}

function fromWire(acl: WireAcl): AclBinding {
  return {
    resourceType: ACL_ENUMS.resourceType.nameOf(acl.resourceType),
    resourceName: acl.resourceName,
    patternType: ACL_ENUMS.patternType.nameOf(acl.patternType),
    principal: acl.principal,
    host: acl.host,
    operation: ACL_ENUMS.operation.nameOf(acl.operation),
    permission: ACL_ENUMS.permission.nameOf(acl.permissionType),
  };
}

function deleted(
  acl: WireAcl & { errorCode: number; errorMessage: string | null },
): readonly [AclBinding, Outcome<void>] {
  const binding = fromWire(acl);
  const error = KafkaError.ofCode(acl.errorCode, BINDING.text(binding), acl.errorMessage);
  return [binding, error === undefined ? succeeded(undefined) : failed(error)];
}

/** Rejects `unknown`: it stands for a value from a newer broker, which this client cannot encode. */
function requireKnown<Name extends string>(name: Name): Exclude<Name, 'unknown'> {
  if (name !== 'unknown') return name as Exclude<Name, 'unknown'>;
  throw new KafkaError('MISUSE', "'unknown' appears only in responses and cannot be used in an ACL or filter");
}
