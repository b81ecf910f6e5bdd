import { invariant, type NodeId } from '@trunkline/kernel';
import type { ConfigsImage } from '../image/image.js';
import { CONFIG_RESOURCE_TYPES } from '../records.js';
import { BROKER_CONFIG_DEFINITIONS } from './broker-configs.js';
import { clusterDefault } from './cluster-defaults.js';
import type { ConfigDefinition, ConfigSynonym } from './definition.js';
import { TOPIC_CONFIG_DEFINITIONS } from './topic-configs.js';
import { parseValidInteger } from './value.js';

/** The settings that this broker was explicitly started with, as strings under their Kafka names. */
export interface StaticBrokerConfig {
  readonly nodeId: NodeId;
  readonly values: ReadonlyMap<string, string>;
  /** The ids in controller.quorum.voters. Default: none, which means a single node. */
  readonly voterIds?: readonly NodeId[];
}

/** Kafka's numeric codes of the config sources. */
export const CONFIG_SOURCES = {
  dynamicTopic: 1,
  dynamicBroker: 2,
  dynamicDefaultBroker: 3,
  staticBroker: 4,
  default: 5,
  dynamicBrokerLogger: 6,
  dynamicClientMetrics: 7,
  dynamicGroup: 8,
} as const;
export type ConfigSource = (typeof CONFIG_SOURCES)[keyof typeof CONFIG_SOURCES];

/** A value and where it was set. */
export interface SourcedValue {
  readonly name: string;
  readonly value: string;
  readonly source: ConfigSource;
}

/**
 * Returns every value of the given broker configs in order of precedence: dynamic for this broker, dynamic for the
 * cluster, static, then default. Within a source they follow the order of `names`.
 */
export function brokerValues(
  configs: ConfigsImage,
  statics: StaticBrokerConfig,
  names: readonly string[],
): readonly SourcedValue[] {
  const { broker } = CONFIG_RESOURCE_TYPES;
  const sources: readonly (readonly [ConfigSource, (name: string) => string | null | undefined])[] = [
    [CONFIG_SOURCES.dynamicBroker, (name) => configs.of(broker, String(statics.nodeId)).get(name)],
    [CONFIG_SOURCES.dynamicDefaultBroker, (name) => configs.of(broker, '').get(name)],
    [CONFIG_SOURCES.staticBroker, (name) => statics.values.get(name)],
    [
      CONFIG_SOURCES.default,
      (name) =>
        clusterDefault(name, statics.voterIds?.length ?? 0) ?? BROKER_CONFIG_DEFINITIONS.get(name)?.defaultValue,
    ],
  ];
  const values: SourcedValue[] = [];
  for (const [source, read] of sources) {
    for (const name of names) {
      const value = read(name);
      if (value !== undefined && value !== null) values.push({ name, value, source });
    }
  }
  return values;
}

/** Returns the effective value of a broker config, or null if it is unset and has no default. */
export function brokerConfigText(configs: ConfigsImage, statics: StaticBrokerConfig, name: string): string | null {
  invariant(BROKER_CONFIG_DEFINITIONS.has(name), `${name} is in the table of broker configs`);
  return brokerValues(configs, statics, [name])[0]?.value ?? null;
}

/** Returns the effective value of a topic config: the topic's override, or else the value of its broker synonyms. */
export function topicConfigText(
  configs: ConfigsImage,
  statics: StaticBrokerConfig,
  topic: string,
  name: string,
): string | null {
  const own = configs.of(CONFIG_RESOURCE_TYPES.topic, topic).get(name);
  if (own !== undefined) return own;
  const definition = TOPIC_CONFIG_DEFINITIONS.get(name);
  invariant(definition !== undefined, `${name} is in the table of topic configs`);
  return inheritedText(configs, statics, definition);
}

/** Returns the value that a topic or group inherits if it has no override. */
export function inheritedText(
  configs: ConfigsImage,
  statics: StaticBrokerConfig,
  { synonyms, defaultValue }: ConfigDefinition,
): string | null {
  for (const synonym of synonyms) {
    const value = brokerConfigText(configs, statics, synonym.name);
    if (value !== null) return scaled(value, synonym);
  }
  return defaultValue;
}

function scaled(value: string, { factor }: ConfigSynonym): string {
  if (factor === 1) return value;
  const integer = parseValidInteger(value);
  return (integer < 0n ? integer : integer * BigInt(factor)).toString(); // A negative value means unlimited, so it is not scaled.
}
