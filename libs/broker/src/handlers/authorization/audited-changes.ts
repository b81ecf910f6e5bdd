import { ApiError } from '@trunkline/kernel';
import { ACL_OPERATIONS, ACL_PATTERN_TYPES, ACL_PERMISSIONS, ACL_RESOURCE_TYPES } from '@trunkline/broker-metadata';
import * as apis from '@trunkline/kafka-protocol';
import type { AnyHandler } from '../../server/handler.js';

/** The items of one request that are logged individually. One more line counts the rest. */
const ITEMS_MAX = 1_000;

type Summarize = (request: never) => readonly unknown[];

function items<A extends apis.AnyApi>(
  api: A,
  summarize: (request: apis.RequestOf<A>) => readonly unknown[],
): readonly [number, Summarize] {
  return [api.key, summarize];
}

/** What each administrative API changes. Config values and credentials are left out, because they may be secrets. */
const CHANGES: ReadonlyMap<number, Summarize> = new Map([
  items(apis.CreateTopics, ({ topics }) => topics.map(({ name }) => name)),
  items(apis.DeleteTopics, ({ topics, topicNames }) => [
    ...topicNames,
    ...topics.map((one) => one.name ?? one.topicId),
  ]),
  items(apis.CreatePartitions, ({ topics }) => topics.map(({ name, count }) => ({ name, count }))),
  items(apis.DeleteRecords, ({ topics }) => topics),
  items(apis.DeleteGroups, ({ groupsNames }) => groupsNames),
  items(apis.OffsetDelete, ({ groupId, topics }) => topics.map(({ name }) => ({ groupId, topic: name }))),
  items(apis.AlterShareGroupOffsets, ({ groupId, topics }) => topics.map((topic) => ({ groupId, ...topic }))),
  items(apis.DeleteShareGroupOffsets, ({ groupId, topics }) => topics.map((topic) => ({ groupId, ...topic }))),
  items(apis.AlterConfigs, ({ resources }) => resources.map(configNames)),
  items(apis.IncrementalAlterConfigs, ({ resources }) => resources.map(configNames)),
  items(apis.CreateAcls, ({ creations }) =>
    creations.map((acl) => aclText(acl, acl.resourceType, acl.resourcePatternType, acl.resourceName)),
  ),
  items(apis.DeleteAcls, ({ filters }) =>
    filters.map(({ principalFilter: principal, hostFilter: host, ...filter }) =>
      aclText(
        { principal, host, ...filter },
        filter.resourceTypeFilter,
        filter.patternTypeFilter,
        filter.resourceNameFilter,
      ),
    ),
  ),
  items(apis.AlterClientQuotas, ({ entries }) => entries),
  items(apis.AlterUserScramCredentials, ({ deletions, upsertions }) => [
    ...deletions.map(({ name, mechanism }) => ({ remove: name, mechanism })),
    ...upsertions.map(({ name, mechanism }) => ({ set: name, mechanism })),
  ]),
  items(apis.AlterReplicaLogDirs, ({ dirs }) => dirs),
  items(apis.AlterPartitionReassignments, ({ topics }) => topics),
  items(apis.ElectLeaders, ({ electionType, topicPartitions }) => [{ electionType, topicPartitions }]),
  items(apis.UpdateFeatures, ({ featureUpdates }) => featureUpdates),
  items(apis.UnregisterBroker, ({ brokerId }) => [{ brokerId }]),
  items(apis.DecommissionNode, ({ nodeId, step }) =>
    apis.DECOMMISSION_STEPS[step] === 'describe' ? [] : [{ nodeId, step: apis.DECOMMISSION_STEPS[step] }],
  ),
  items(apis.AddRaftVoter, ({ voterId }) => [{ voterId }]),
  items(apis.RemoveRaftVoter, ({ voterId }) => [{ voterId }]),
]);

/**
 * Makes the handler of an administrative API write the items of its request to the audit log, with the errors of the
 * response. It runs behind the API's rule, so it sees only authorized items.
 */
export function auditChanges<Components>(
  api: apis.AnyApi,
  handle: AnyHandler<Components>['handle'],
): AnyHandler<Components>['handle'] {
  const summarize = CHANGES.get(api.key);
  if (summarize === undefined) return handle;
  return async (request, components, context) => {
    const { access } = context;
    let result = 'UNKNOWN_SERVER_ERROR';
    try {
      const response = await handle(request, components, context);
      result = [...errorsIn(response, new Set())].join(',');
      return response;
    } catch (reason) {
      if (reason instanceof ApiError) result = reason.code;
      throw reason;
    } finally {
      const changes = Reflect.get(request as object, 'validateOnly') === true ? [] : summarize(request as never);
      const lines = changes.slice(0, ITEMS_MAX).map(textOf);
      if (changes.length > ITEMS_MAX) lines.push(`${changes.length - ITEMS_MAX} more items`);
      for (const line of lines) access?.authorizer.audit.changed(access, line, result);
    }
  };
}

/** Adds the name of every error code in a response, at any depth. Success is NONE. */
function errorsIn(value: unknown, names: Set<string>): Set<string> {
  if (typeof value !== 'object' || value === null) return names;
  for (const [field, inner] of Object.entries(value)) {
    if (field === 'errorCode' && typeof inner === 'number') names.add(apis.errorName(inner));
    else if (field !== 'configs') errorsIn(inner, names);
  }
  return names;
}

function textOf(change: unknown): string {
  if (typeof change === 'string') return change;
  return JSON.stringify(change, (_field, value: unknown) => (typeof value === 'bigint' ? String(value) : value));
}

function configNames(resource: {
  readonly resourceType: number;
  readonly resourceName: string;
  readonly configs: readonly { readonly name: string }[];
}): unknown {
  return { ...resource, configs: resource.configs.map(({ name }) => name) };
}

interface AclEntry {
  readonly principal: string | null;
  readonly host: string | null;
  readonly operation: number;
  readonly permissionType: number;
}

function aclText(entry: AclEntry, resourceType: number, patternType: number, name: string | null): string {
  const right = `${nameOf(entry.permissionType, ACL_PERMISSIONS)} ${nameOf(entry.operation, ACL_OPERATIONS)}`;
  const pattern = `${nameOf(patternType, { ...ACL_PATTERN_TYPES, match: 2 })} ${nameOf(resourceType, ACL_RESOURCE_TYPES)}`;
  return `${right} for ${entry.principal ?? 'any'} from ${entry.host ?? 'any'} on ${pattern}:${name ?? 'any'}`;
}

function nameOf(code: number, codes: Readonly<Record<string, number>>): string {
  return Object.keys(codes).find((name) => codes[name] === code) ?? (code === 1 ? 'any' : String(code));
}
