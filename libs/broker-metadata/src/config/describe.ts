import type { ConfigMap, ConfigsImage } from '../image/image.js';
import { CONFIG_RESOURCE_TYPES } from '../records.js';
import { BROKER_CONFIG_DEFINITIONS } from './broker-configs.js';
import type { ConfigDefinition, ConfigDefinitions, ConfigType } from './definition.js';
import {
  CONFIG_SOURCES,
  brokerValues,
  inheritedText,
  type ConfigSource,
  type SourcedValue,
  type StaticBrokerConfig,
} from './effective.js';
import { CLIENT_METRICS_CONFIG_DEFINITIONS, GROUP_CONFIG_DEFINITIONS } from './other-configs.js';
import { TOPIC_CONFIG_DEFINITIONS } from './topic-configs.js';
import { isUnusedBrokerConfig, unusedBrokerConfig } from './unused-broker-configs.js';

/** One config in a DescribeConfigs response. */
export interface ConfigEntry {
  readonly name: string;
  /** null when it is sensitive, or unset without a default. */
  readonly value: string | null;
  readonly type: ConfigType;
  readonly source: ConfigSource;
  readonly readOnly: boolean;
  readonly sensitive: boolean;
  /** Every value that applies, in order of precedence. The values of a sensitive config are null. */
  readonly synonyms: readonly { readonly name: string; readonly value: string | null; readonly source: ConfigSource }[];
  readonly documentation: string;
}

/** Kafka's numeric codes of the config types. */
export const CONFIG_TYPE_CODES: Readonly<Record<ConfigType, number>> = {
  BOOLEAN: 1,
  STRING: 2,
  INT: 3,
  SHORT: 4,
  LONG: 5,
  DOUBLE: 6,
  LIST: 7,
  CLASS: 8,
  PASSWORD: 9,
};

/**
 * Chains of broker configs in order of precedence: each applies if the ones before it are unset. They are derived from
 * the synonyms of the topic configs.
 */
const FALLBACKS: ReadonlyMap<string, readonly string[]> = new Map(
  [...TOPIC_CONFIG_DEFINITIONS.values()].flatMap(({ synonyms }): [string, readonly string[]][] => {
    const names = synonyms.map(({ name }) => name);
    const [first] = names;
    return first === undefined ? [] : [[first, names]];
  }),
);

/** Describes the configs of a topic. `own` holds its overrides, existing or proposed. */
export function topicEntries(
  own: ConfigMap,
  configs: ConfigsImage,
  statics: StaticBrokerConfig,
): readonly ConfigEntry[] {
  return inheritingEntries(TOPIC_CONFIG_DEFINITIONS, own, CONFIG_SOURCES.dynamicTopic, configs, statics);
}

/** The configs of a group, whether it exists or not. */
export function groupEntries(name: string, configs: ConfigsImage, statics: StaticBrokerConfig): readonly ConfigEntry[] {
  const own = configs.of(CONFIG_RESOURCE_TYPES.group, name);
  return inheritingEntries(GROUP_CONFIG_DEFINITIONS, own, CONFIG_SOURCES.dynamicGroup, configs, statics);
}

/** The configs of a subscription to client metrics, whether it exists or not. */
export function clientMetricsEntries(
  name: string,
  configs: ConfigsImage,
  statics: StaticBrokerConfig,
): readonly ConfigEntry[] {
  const own = configs.of(CONFIG_RESOURCE_TYPES.clientMetrics, name);
  const source = CONFIG_SOURCES.dynamicClientMetrics;
  return inheritingEntries(CLIENT_METRICS_CONFIG_DEFINITIONS, own, source, configs, statics);
}

/** The configs of this broker. */
export function brokerEntries(configs: ConfigsImage, statics: StaticBrokerConfig): readonly ConfigEntry[] {
  const create = (definition: ConfigDefinition, readOnly = definition.update === 'read-only'): ConfigEntry => {
    const synonyms = valuesOf(definition.name, configs, statics);
    return entry(definition, synonyms[0]?.value ?? null, synonyms, readOnly);
  };
  const stored = ['', String(statics.nodeId)].flatMap((id) => [...configs.of(CONFIG_RESOURCE_TYPES.broker, id).keys()]);
  const unused = [...new Set(stored)].filter(isUnusedBrokerConfig).map(unusedBrokerConfig);
  return [
    ...cached(configs, statics, BROKER_CONFIG_DEFINITIONS, (definition) => create(definition)),
    ...unused.map((definition) => create(definition, isUnknownToKafka(definition))),
  ];
}

/** Describes only the cluster-wide dynamic broker configs. */
export function brokerDefaultEntries(configs: ConfigsImage): readonly ConfigEntry[] {
  const source = CONFIG_SOURCES.dynamicDefaultBroker;
  return [...configs.of(CONFIG_RESOURCE_TYPES.broker, '')].map(([name, value]) => {
    const definition = BROKER_CONFIG_DEFINITIONS.get(name) ?? unusedBrokerConfig(name);
    return entry(definition, value, [{ name, value, source }], isUnknownToKafka(definition));
  });
}

/** Kafka describes a config as read-only unless it knows that exact name. */
function isUnknownToKafka({ name, sensitive }: ConfigDefinition): boolean {
  return isUnusedBrokerConfig(name) && (sensitive || name.startsWith('listener.name.'));
}

function inheritingEntries(
  definitions: ConfigDefinitions,
  own: ConfigMap,
  ownSource: ConfigSource,
  configs: ConfigsImage,
  statics: StaticBrokerConfig,
): readonly ConfigEntry[] {
  const inherited = cached(configs, statics, definitions, (definition) => {
    const [broker] = definition.synonyms;
    const synonyms = broker === undefined ? ownDefault(definition) : valuesOf(broker.name, configs, statics);
    return entry(definition, inheritedText(configs, statics, definition), synonyms, false);
  });
  if (own.size === 0) return inherited;
  return inherited.map((item) => {
    const value = own.get(item.name);
    if (value === undefined) return item;
    const synonyms = [{ name: item.name, value: item.sensitive ? null : value, source: ownSource }, ...item.synonyms];
    return { ...item, value: item.sensitive ? null : value, source: ownSource, synonyms };
  });
}

/** As in Kafka, a config without a broker synonym lists its own default only if it is a group config. */
function ownDefault({ name, defaultValue }: ConfigDefinition): readonly SourcedValue[] {
  if (defaultValue === null || !GROUP_CONFIG_DEFINITIONS.has(name)) return [];
  return [{ name, value: defaultValue, source: CONFIG_SOURCES.default }];
}

/** The cached entries of one set of definitions. */
interface CachedEntries {
  readonly statics: StaticBrokerConfig;
  readonly entries: readonly ConfigEntry[];
}

const cache = new WeakMap<ConfigsImage, Map<ConfigDefinitions, CachedEntries>>();

/**
 * Computes the entries once per configs image, so that describing many topics costs only their overrides. `configs`
 * must be immutable: never pass the controller's own state.
 */
function cached(
  configs: ConfigsImage,
  statics: StaticBrokerConfig,
  definitions: ConfigDefinitions,
  create: (definition: ConfigDefinition) => ConfigEntry,
): readonly ConfigEntry[] {
  const tables = cache.getOrInsert(configs, new Map());
  const known = tables.get(definitions);
  if (known?.statics === statics) return known.entries;
  const entries = [...definitions.values()].map(create);
  tables.set(definitions, { statics, entries });
  return entries;
}

/** As in Kafka, synonyms that precede the first value under the config's own name are omitted. */
function valuesOf(name: string, configs: ConfigsImage, statics: StaticBrokerConfig): readonly SourcedValue[] {
  const values = brokerValues(configs, statics, FALLBACKS.get(name) ?? [name]);
  const first = values.findIndex((value) => value.name === name);
  return first === -1 ? [] : values.slice(first);
}

function entry(
  { name, type, sensitive, documentation }: ConfigDefinition,
  value: string | null,
  synonyms: readonly SourcedValue[],
  readOnly: boolean,
): ConfigEntry {
  return {
    name,
    type,
    value: sensitive ? null : value,
    source: synonyms[0]?.source ?? CONFIG_SOURCES.default,
    readOnly,
    sensitive,
    synonyms: sensitive ? synonyms.map((item) => ({ ...item, value: null })) : synonyms,
    documentation,
  };
}
