import type { PlannedAcl, PlannedTopic } from '@trunkline/bus';
import type { AclBinding, Admin } from '@trunkline/kafka-client';
import { createPlannedTopics } from '@trunkline/engine-kafka';
import { CliError } from '../core/errors.js';
import type { Session } from '../core/session.js';
import { escapeControls, formatTable } from '../core/table.js';
import { aclTable, withType } from '../security/acls.js';
import { topicTable } from './format.js';
import { fitToCluster } from './installation.js';
import { readPlan } from './plan-file.js';

export interface ApplyFlags {
  readonly principal?: string;
  readonly dryRun?: boolean;
  readonly optional?: boolean;
}

/** Creates the topics and ACLs of a plan that the cluster lacks. It can be repeated after a failure. */
export async function apply(session: Session, path: string, flags: ApplyFlags): Promise<void> {
  const { principal, dryRun = false, optional = false } = flags;
  const { print } = session;
  const plan = await readPlan(path);
  const { parts: required, onLogStore } = await fitToCluster(session, plan);
  const parts = optional ? [...required, plan.optional] : required;
  const admin = await session.admin();
  const missing = await missingTopics(
    admin,
    uniqueBy(
      parts.flatMap((part) => part.topics),
      ({ name }) => name,
    ),
  );
  const rights = parts.flatMap((part) => part.acls);
  const acls = principal === undefined ? [] : await missingAcls(admin, rights, withType(principal));
  const topics = dryRun ? missing : await create(admin, missing, acls, (text) => print.note(text));
  print.result({ topics, acls, dryRun }, () => {
    const tables = [...(topics.length > 0 ? [topicTable(topics)] : []), ...(acls.length > 0 ? [aclTable(acls)] : [])];
    const summary = `${dryRun ? 'missing' : 'created'} topics: ${topics.length}, ACLs: ${acls.length}`;
    return [...tables.map((table) => formatTable(table, print.isColored)), summary].join('\n\n');
  });
  if (onLogStore.length > 0)
    print.note(`still on the log-based store, so its topics and ACLs are included: ${onLogStore.join(', ')}`);
  if (principal === undefined) print.note('the ACLs were skipped; pass --principal to include them');
  if (!optional && plan.optional.topics.length > 0)
    print.note('the topics and ACLs for monitoring and cleanup were skipped; pass --optional to include them');
}

async function missingTopics(admin: Admin, topics: readonly PlannedTopic[]): Promise<PlannedTopic[]> {
  if (topics.length === 0) return [];
  const described = await admin.topics.describe(topics.map(({ name }) => name));
  return topics.filter(({ name }) => {
    const error = described.get(name)?.error;
    if (error !== undefined && !error.is('UNKNOWN_TOPIC_OR_PARTITION')) throw error;
    return error !== undefined;
  });
}

async function missingAcls(admin: Admin, acls: readonly PlannedAcl[], principal: string): Promise<AclBinding[]> {
  const entry = { principal, host: '*', permission: 'allow' } as const;
  const keyOf = (acl: AclBinding): string =>
    [acl.resourceType, acl.resourceName, acl.patternType, acl.operation].join(' ');
  const existing = new Set((await admin.acls.describe(entry)).map(keyOf));
  const missing = acls
    .map(({ resourceType, resourceName, patternType, operation }) => ({
      resourceType,
      resourceName,
      patternType,
      operation,
      ...entry,
    }))
    .filter((acl) => !existing.has(keyOf(acl)));
  return uniqueBy(missing, keyOf);
}

function uniqueBy<T>(items: readonly T[], keyOf: (item: T) => string): T[] {
  return [...new Map(items.map((item) => [keyOf(item), item])).values()];
}

/** Returns the topics with the configs that the brokers have accepted. */
async function create(
  admin: Admin,
  topics: readonly PlannedTopic[],
  acls: readonly AclBinding[],
  note: (text: string) => void,
): Promise<PlannedTopic[]> {
  const creations = await createPlannedTopics(admin, topics);
  const problems: string[] = [];
  for (const [index, { topic, error }] of creations.entries()) {
    const omitted = Object.keys(topics[index]!.configs).filter((name) => !Object.hasOwn(topic.configs, name));
    if (error === undefined && omitted.length > 0) {
      const risk = omitted.includes('retention.bytes')
        ? '; their default size limit can delete waiting jobs or dead letters'
        : '';
      note(`${topic.name} was created without ${omitted.join(', ')}, because the brokers rejected its configs${risk}`);
    } else if (error !== undefined && !error.is('TOPIC_ALREADY_EXISTS')) {
      problems.push(`${topic.name}: ${error.code}: ${escapeControls(error.detail)}`);
    }
  }
  if (problems.length > 0)
    throw new CliError(`no ACL was added, because topics cannot be created: ${problems.join('; ')}`);
  if (acls.length > 0) (await admin.acls.create(acls)).check();
  return creations.map(({ topic }) => topic);
}
