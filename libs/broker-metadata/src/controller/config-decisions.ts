import { ApiError, utf8 } from '@trunkline/kernel';
import { BROKER_CONFIG_DEFINITIONS } from '../config/broker-configs.js';
import type { ConfigDefinition, ConfigDefinitions } from '../config/definition.js';
import { brokerConfigText, inheritedText, type StaticBrokerConfig } from '../config/effective.js';
import { JOB_MOVE_CONFIG, JOB_STORE_CONFIG, marksJobQueue } from '../config/job-queues.js';
import { LOG_LOSSES_PREFIX } from '../config/log-losses.js';
import { CLIENT_METRICS_CONFIG_DEFINITIONS, GROUP_CONFIG_DEFINITIONS } from '../config/other-configs.js';
import { checkGroupConfigs, checkTopicConfigs } from '../config/related-configs.js';
import { TOPIC_CONFIG_DEFINITIONS } from '../config/topic-configs.js';
import { unusedBrokerConfig } from '../config/unused-broker-configs.js';
import { configFault, listOf, parseValidInteger } from '../config/value.js';
import type { ConfigMap, ConfigResource, ConfigsImage } from '../image/image.js';
import { CONFIG_RESOURCE_TYPES, type ConfigRecord, type ConfigResourceType } from '../records.js';
import { checkCordon } from './nodes/cordons.js';

/** The maximum size of a config value, which is the limit of a Kafka string. */
export const CONFIG_VALUE_BYTES_MAX = 32_767;

/** How many replicas must have a record before it counts as committed. */
export const MIN_ISR = 'min.insync.replicas';

/** An operation of IncrementalAlterConfigs (KIP-339). */
export type ConfigOperation = 'set' | 'delete' | 'append' | 'subtract';

/** A change to one config. `delete` ignores `value`. */
export interface ConfigChange {
  readonly name: string;
  readonly operation: ConfigOperation;
  readonly value: string | null;
}

/**
 * The changes to one resource. `replace` removes configs that are not listed (AlterConfigs); `incremental` keeps them.
 */
export interface ConfigAlteration {
  readonly resource: ConfigResource;
  readonly mode: 'replace' | 'incremental';
  readonly changes: readonly ConfigChange[];
}

/** Returns the records for the configs that actually change. Throws INVALID_REQUEST or INVALID_CONFIG. */
export function decideConfigs(
  { resource, mode, changes }: ConfigAlteration,
  configs: ConfigsImage,
  statics: StaticBrokerConfig,
): readonly ConfigRecord[] {
  const definitions = definitionsOf(resource.type);
  const before = configs.of(resource.type, resource.name);
  const after = new Map(mode === 'replace' ? retainedOnReplace(resource, before) : before);
  const seen = new Set<string>();
  for (const change of changes) {
    if (seen.has(change.name)) throw new ApiError('INVALID_REQUEST', `Config ${change.name} is listed more than once`);
    seen.add(change.name);
    if (change.operation === 'delete') {
      checkMinIsrDeletion(resource, change.name, before);
      after.delete(change.name); // Deleting an unknown config is a no-op.
      continue;
    }
    const definition = definitionOf(definitions, resource, change.name);
    const value = changedValue(definition, change, before, configs, statics);
    const problem = checkValueSize(change.name, value) ?? configFault(definition, value);
    if (problem !== undefined) throw new ApiError(errorCodeFor(resource, change.name), problem);
    if (isWrittenBack(resource, definition, value, configs, statics)) continue;
    after.set(change.name, value);
  }
  // Only the controller changes the record of a move, which lasts as long as the mark.
  const move = before.get(JOB_MOVE_CONFIG);
  if (move !== undefined && marksJobQueue(after)) after.set(JOB_MOVE_CONFIG, move);
  else after.delete(JOB_MOVE_CONFIG);
  for (const [name, value] of before) if (name.startsWith(LOG_LOSSES_PREFIX)) after.set(name, value);
  checkCordon(resource, after);
  checkRelatedConfigs(resource, after, configs, statics);
  return changedRecords(resource, before, after);
}

/** Returns the config definitions of a resource type. Throws INVALID_REQUEST for a type that has none. */
export function definitionsOf(type: ConfigResourceType): ConfigDefinitions {
  switch (type) {
    case CONFIG_RESOURCE_TYPES.topic:
      return TOPIC_CONFIG_DEFINITIONS;
    case CONFIG_RESOURCE_TYPES.broker:
      return BROKER_CONFIG_DEFINITIONS;
    case CONFIG_RESOURCE_TYPES.group:
      return GROUP_CONFIG_DEFINITIONS;
    case CONFIG_RESOURCE_TYPES.clientMetrics:
      return CLIENT_METRICS_CONFIG_DEFINITIONS;
    case CONFIG_RESOURCE_TYPES.brokerLogger:
      throw new ApiError('INVALID_REQUEST', 'Send logger levels to their own broker, with IncrementalAlterConfigs');
  }
}

/** Returns the configs that survive a `replace` even if it does not list them. */
function retainedOnReplace({ type, name }: ConfigResource, before: ConfigMap): readonly (readonly [string, string])[] {
  if (type === CONFIG_RESOURCE_TYPES.topic && marksJobQueue(before)) return [[JOB_STORE_CONFIG, 'true']];
  const minIsr = type === CONFIG_RESOURCE_TYPES.broker && name === '' ? before.get(MIN_ISR) : undefined;
  return minIsr === undefined ? [] : [[MIN_ISR, minIsr]];
}

/** Checks the resulting value, because appending can grow a list beyond what a record can store. */
function checkValueSize(name: string, value: string): string | undefined {
  const { byteLength } = utf8(value);
  if (byteLength <= CONFIG_VALUE_BYTES_MAX) return undefined;
  return `The value of ${name} would have ${byteLength} bytes; at most ${CONFIG_VALUE_BYTES_MAX} are allowed`;
}

/** Kafka uses INVALID_REQUEST for an invalid broker config or client metrics interval, and INVALID_CONFIG otherwise. */
function errorCodeFor({ type }: ConfigResource, name: string): 'INVALID_REQUEST' | 'INVALID_CONFIG' {
  const { broker, clientMetrics } = CONFIG_RESOURCE_TYPES;
  return type === broker || (type === clientMetrics && name === 'interval.ms') ? 'INVALID_REQUEST' : 'INVALID_CONFIG';
}

function definitionOf(definitions: ConfigDefinitions, { type }: ConfigResource, name: string): ConfigDefinition {
  const definition = definitions.get(name);
  if (definition === undefined) {
    if (type === CONFIG_RESOURCE_TYPES.broker) return unusedBrokerConfig(name);
    const code = type === CONFIG_RESOURCE_TYPES.clientMetrics ? 'INVALID_REQUEST' : 'INVALID_CONFIG';
    throw new ApiError(code, `There is no config ${name.slice(0, 100)} for this kind of resource`);
  }
  return definition;
}

function changedValue(
  definition: ConfigDefinition,
  { name, operation, value }: ConfigChange,
  before: ConfigMap,
  configs: ConfigsImage,
  statics: StaticBrokerConfig,
): string {
  if (value === null) throw new ApiError('INVALID_REQUEST', `Config ${name} must not be null`);
  if (operation === 'set') return value;
  if (definition.type !== 'LIST') {
    throw new ApiError('INVALID_CONFIG', `Config ${name} is not a list, so it does not support append or subtract`);
  }
  const current = listOf(before.get(name) ?? inheritedText(configs, statics, definition) ?? '');
  const named = listOf(value);
  const elements =
    operation === 'append' ? [...new Set([...current, ...named])] : current.filter((word) => !named.includes(word));
  return elements.join(',');
}

/**
 * All brokers must agree on min.insync.replicas, or they would disagree on which replicas have every committed record.
 * So no broker has its own value (see {@link isWrittenBack}), and the cluster-wide one cannot be deleted (KIP-966).
 */
function checkMinIsrDeletion(resource: ConfigResource, name: string, before: ConfigMap): void {
  if (resource.type !== CONFIG_RESOURCE_TYPES.broker || resource.name !== '') return;
  if (name !== MIN_ISR || !before.has(MIN_ISR)) return;
  throw new ApiError('INVALID_CONFIG', `${MIN_ISR} cannot be deleted once it is set cluster-wide; set another value`);
}

/**
 * Whether a broker config that cannot be changed here is being set to its current value. Tools read all configs and
 * write them back, so that is accepted as a no-op. Any other value throws INVALID_REQUEST or INVALID_CONFIG.
 */
function isWrittenBack(
  resource: ConfigResource,
  { name, update, sensitive }: ConfigDefinition,
  value: string,
  configs: ConfigsImage,
  statics: StaticBrokerConfig,
): boolean {
  if (resource.type !== CONFIG_RESOURCE_TYPES.broker) return false;
  const isClusterWide = name === MIN_ISR && resource.name !== '';
  if (update !== 'read-only' && !isClusterWide) return false;
  // Accepting the current value of a secret would confirm a guess.
  if (!sensitive && brokerConfigText(configs, statics, name) === value) return true;
  if (isClusterWide)
    throw new ApiError('INVALID_CONFIG', `${name} cannot be set per broker; set the cluster-wide default`);
  throw new ApiError(
    'INVALID_REQUEST',
    `Config ${name} is read-only while the broker runs; change the setting and restart the broker`,
  );
}

function checkRelatedConfigs(
  { type }: ConfigResource,
  after: ConfigMap,
  configs: ConfigsImage,
  statics: StaticBrokerConfig,
): void {
  const effective = (definitions: ConfigDefinitions) => (name: string) => {
    const definition = definitions.get(name);
    return parseValidInteger(after.get(name) ?? (definition && inheritedText(configs, statics, definition)) ?? '0');
  };
  const broker = (name: string): bigint => parseValidInteger(brokerConfigText(configs, statics, name) ?? '0');
  const problem =
    type === CONFIG_RESOURCE_TYPES.topic
      ? checkTopicConfigs(effective(TOPIC_CONFIG_DEFINITIONS))
      : type === CONFIG_RESOURCE_TYPES.group
        ? checkGroupConfigs(effective(GROUP_CONFIG_DEFINITIONS), broker)
        : undefined;
  if (problem !== undefined) throw new ApiError('INVALID_CONFIG', problem);
}

function changedRecords(resource: ConfigResource, before: ConfigMap, after: ConfigMap): readonly ConfigRecord[] {
  const names = [...new Set([...before.keys(), ...after.keys()])];
  return names
    .filter((name) => before.get(name) !== after.get(name))
    .map((name) => ({
      kind: 'config',
      resourceType: resource.type,
      resourceName: resource.name,
      name,
      value: after.get(name) ?? null,
    }));
}
