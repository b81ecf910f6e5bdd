import { ApiError, printable } from '@trunkline/kernel';
import {
  BROKER_CONFIG_DEFINITIONS,
  CONFIG_RESOURCE_TYPES,
  type ConfigAlteration,
  isUnusedBrokerConfig,
  unusedBrokerConfig,
} from '@trunkline/broker-metadata';
import { KAFKA_ONLY_SETTINGS, REMOVED_SETTINGS } from './kafka-only-settings.js';
import { parseListenerSetting } from './listener-setting-names.js';
import { isPluginSetting } from './security-settings.js';
import { ALIASES } from './setting-effects.js';

const NAME_LENGTH_MAX = 512;

/** The broker configs that an alteration sets although this broker does not define them. */
export function unusedConfigsOf({ resource, changes }: ConfigAlteration): readonly string[] {
  if (resource.type !== CONFIG_RESOURCE_TYPES.broker) return [];
  return changes
    .filter(({ name, operation }) => operation !== 'delete' && isUnusedBrokerConfig(name))
    .map(({ name }) => name);
}

/**
 * Throws unless an unused config may be stored. Kafka stores any name but those that need a restart. Those that the
 * operator would expect to take effect here, such as a listener's keystore, are rejected too.
 */
export function checkUnusedConfig(name: string, isClusterWide: boolean): void {
  const config = `Config ${printable(name, 100)}`;
  if (name.length > NAME_LENGTH_MAX || name.startsWith('trunkline.'))
    throw new ApiError('INVALID_CONFIG', `${config} does not exist`);
  if (isPluginSetting(name)) throw new ApiError('INVALID_REQUEST', `${config} is not supported by this broker`);
  const base = parseListenerSetting(name)?.base ?? name.replace(/^listener\.name\.[^.]+\./, '');
  const isStaticInKafka =
    KAFKA_ONLY_SETTINGS.has(name) && !REMOVED_SETTINGS.includes(name) && unusedBrokerConfig(name).sensitive;
  if (isStaticInKafka || ALIASES.has(name) || BROKER_CONFIG_DEFINITIONS.has(base)) {
    const remedy = 'change the setting and restart the broker';
    throw new ApiError('INVALID_REQUEST', `${config} is read-only while the broker runs; ${remedy}`);
  }
  if (isClusterWide && /^(listener\.name|sasl|ssl)\./.test(name))
    throw new ApiError('INVALID_REQUEST', `${config} cannot be set cluster-wide; set it for each broker`);
}
