import type { PlannedAcl, PlannedTopic, ResourcePlan } from '@trunkline/bus';
import { TextFileError, readJsonFile } from '@trunkline/platform';
import { UsageError } from '../core/errors.js';
import { isRecord } from '../core/json.js';

export type Resources = Pick<ResourcePlan, 'topics' | 'acls'>;

export interface PlanFile extends Resources {
  readonly optional: Resources;
  readonly fallbacks: readonly (Resources & { readonly topic: string })[];
}

const RESOURCE_TYPES: readonly unknown[] = [
  'topic',
  'group',
  'transactional_id',
] satisfies PlannedAcl['resourceType'][];
const PATTERN_TYPES: readonly unknown[] = ['literal', 'prefixed'] satisfies PlannedAcl['patternType'][];
const OPERATIONS: readonly unknown[] = [
  'read',
  'write',
  'describe',
  'describe_configs',
  'alter_configs',
] satisfies PlannedAcl['operation'][];
const TOPIC_NAME = /^[a-zA-Z0-9._-]{1,249}$/;
/** It excludes the wildcard `*`, which no plan contains. */
const RESOURCE_NAME = /^[a-zA-Z0-9._-]+\/?$/;

/** Reads the output of `trunkline plan --output json`. Throws UsageError at the first entry that a plan cannot have. */
export async function readPlan(path: string): Promise<PlanFile> {
  const plan = await readJsonFile(path).catch((reason: unknown) => {
    throw reason instanceof TextFileError ? new UsageError(reason.message) : reason;
  });
  const required = resourcesOf(plan, path, '');
  const optional = isRecord(plan) ? plan['optional'] : undefined;
  return {
    ...required,
    optional: resourcesOf(optional ?? { topics: [], acls: [] }, path, 'optional.'),
    fallbacks: fallbacksOf((isRecord(plan) ? plan['fallbacks'] : undefined) ?? [], path),
  };
}

function fallbacksOf(list: unknown, path: string): PlanFile['fallbacks'] {
  if (!Array.isArray(list)) throw new UsageError(`${path}: fallbacks must be an array`);
  return list.map((entry: unknown, at) => {
    const topic = isRecord(entry) ? entry['topic'] : undefined;
    if (!matches(TOPIC_NAME, topic)) throw new UsageError(`${path}: fallbacks[${at}].topic is not a topic name`);
    return { topic, ...resourcesOf(entry, path, `fallbacks[${at}].`) };
  });
}

function resourcesOf(plan: unknown, path: string, prefix: string): Resources {
  const listOf = <T>(field: string, isValid: (entry: unknown) => entry is T): T[] => {
    const list = isRecord(plan) ? plan[field] : undefined;
    if (!Array.isArray(list)) throw new UsageError(`${path} is not the output of "trunkline plan --output json"`);
    const at = list.findIndex((entry) => !isValid(entry));
    if (at >= 0) throw new UsageError(`${path}: ${prefix}${field}[${at}] is invalid: ${JSON.stringify(list[at])}`);
    return list as T[];
  };
  return { topics: listOf('topics', isTopic), acls: listOf('acls', isAcl) };
}

function isTopic(entry: unknown): entry is PlannedTopic {
  if (!isRecord(entry)) return false;
  const { name, partitions = 1, replicationFactor = 1, configs } = entry;
  return (
    matches(TOPIC_NAME, name) &&
    [partitions, replicationFactor].every(
      (count) => Number.isInteger(count) && Number(count) >= 1 && Number(count) <= 10_000,
    ) &&
    isRecord(configs) &&
    Object.values(configs).every((value) => typeof value === 'string')
  );
}

function isAcl(entry: unknown): entry is PlannedAcl {
  return (
    isRecord(entry) &&
    RESOURCE_TYPES.includes(entry['resourceType']) &&
    matches(RESOURCE_NAME, entry['resourceName']) &&
    PATTERN_TYPES.includes(entry['patternType']) &&
    OPERATIONS.includes(entry['operation'])
  );
}

function matches(pattern: RegExp, value: unknown): value is string {
  return typeof value === 'string' && pattern.test(value);
}
