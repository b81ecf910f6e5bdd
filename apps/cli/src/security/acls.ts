import type { AclBinding, AclFilter, AclOperation, AclResourceType, Admin } from '@trunkline/kafka-client';
import { CliError, UsageError } from '../core/errors.js';
import type { Session } from '../core/session.js';
import { type TableView, formatTable } from '../core/table.js';

export interface AclOptions {
  readonly principal?: string;
  readonly operation?: readonly AclOperation[];
  readonly topic?: readonly string[];
  readonly group?: readonly string[];
  readonly transactionalId?: readonly string[];
  readonly cluster?: boolean;
  readonly prefixed?: boolean;
  readonly host?: string;
  readonly deny?: boolean;
}

type Resource = Pick<AclBinding, 'resourceType' | 'resourceName' | 'patternType'>;

export async function list(session: Session, options: AclOptions): Promise<void> {
  const filters = filtersOf(options).map((filter): AclFilter =>
    filter.patternType === 'literal' ? { ...filter, patternType: 'match' } : filter,
  );
  const found = await matching(await session.admin(), filters);
  session.print.result(found, () => aclTable(found));
}

export async function add(session: Session, options: AclOptions): Promise<void> {
  const { principal, operation = [], host = '*' } = options;
  const resources = resourcesOf(options);
  if (principal === undefined || operation.length === 0 || resources.length === 0) {
    throw new UsageError('pass --principal, --operation, and --topic, --group, --transactional-id or --cluster');
  }
  const entry = { principal: withType(principal), host, permission: options.deny === true ? 'deny' : 'allow' } as const;
  const bindings = resources.flatMap((resource) =>
    operation.map((each) => ({ ...resource, ...entry, operation: each })),
  );
  const added = (await (await session.admin()).acls.create(unique(bindings))).check().keys();
  session.print.result({ added }, () => aclTable(added));
}

/** Removes denying ACLs only with `--deny`, because that grants access. */
export async function remove(session: Session, options: AclOptions): Promise<void> {
  if (options.principal === undefined && resourcesOf(options).length === 0) {
    throw new UsageError('pass --principal, or a resource such as --topic');
  }
  const admin = await session.admin();
  const filters = filtersOf(options).map((filter): AclFilter => ({ permission: 'allow', ...filter }));
  const found = await matching(admin, filters);
  if (found.length === 0) throw new CliError('no ACL matches; check --prefixed and --deny with "trunkline acls list"');
  if (session.options.yes !== true) session.print.note(formatTable(aclTable(found)));
  await session.confirm(`remove ${found.length === 1 ? 'this ACL' : `these ${found.length} ACLs`}`);
  const removed = (await admin.acls.delete(found)).values().flatMap((each) => each.check().keys());
  session.print.result({ removed }, () => aclTable(removed));
}

export function aclTable(bindings: readonly AclBinding[]): TableView {
  return {
    head: ['principal', 'permission', 'operation', 'resource', 'name', 'pattern', 'host'],
    rows: bindings.map(rowOf),
    empty: 'no ACLs',
  };
}

function rowOf(acl: AclBinding): string[] {
  return [acl.principal, acl.permission, acl.operation, acl.resourceType, acl.resourceName, acl.patternType, acl.host];
}

async function matching(admin: Admin, filters: readonly AclFilter[]): Promise<AclBinding[]> {
  return unique((await Promise.all(filters.map((filter) => admin.acls.describe(filter)))).flat());
}

/** Sorted, and without repetitions. */
function unique(bindings: readonly AclBinding[]): AclBinding[] {
  const byRow = new Map(bindings.map((binding) => [JSON.stringify(rowOf(binding)), binding]));
  return [...byRow.keys()].toSorted().map((row) => byRow.get(row)!);
}

function filtersOf(options: AclOptions): AclFilter[] {
  const { principal, host, deny, prefixed, operation: operations = ['any'] } = options;
  const entry: AclFilter = {
    ...(principal !== undefined && { principal: withType(principal) }),
    ...(host !== undefined && { host }),
    ...(deny === true && { permission: 'deny' }),
    ...(prefixed === true && { patternType: 'prefixed' }),
  };
  const resources = resourcesOf(options);
  return (resources.length === 0 ? [{}] : resources).flatMap((resource) =>
    operations.map((operation) => ({ ...entry, ...resource, operation })),
  );
}

function resourcesOf({ topic = [], group = [], transactionalId = [], cluster, prefixed }: AclOptions): Resource[] {
  const patternType = prefixed === true ? 'prefixed' : 'literal';
  const named = (resourceType: AclResourceType, names: readonly string[]): Resource[] =>
    names.map((resourceName) => ({ resourceType, resourceName, patternType }));
  const resources = [...named('topic', topic), ...named('group', group), ...named('transactional_id', transactionalId)];
  if (cluster === true)
    resources.push({ resourceType: 'cluster', resourceName: 'kafka-cluster', patternType: 'literal' });
  return resources;
}

export function withType(principal: string): string {
  return /^[A-Za-z]+:/.test(principal) ? principal : `User:${principal}`;
}
