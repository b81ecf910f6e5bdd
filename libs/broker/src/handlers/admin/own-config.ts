import { type StaticBrokerConfig, withBrokerFacts, type MetadataManager } from '@trunkline/broker-metadata';
import type { BrokerConfig } from '../../config/broker-config.js';

interface Dependencies {
  readonly config: BrokerConfig;
  readonly metadata: MetadataManager;
}

const cache = new WeakMap<BrokerConfig, StaticBrokerConfig>();

/**
 * This broker's static config as DescribeConfigs reports it. Returns the same object each time, so results can be
 * cached.
 */
export function ownConfig({ config, metadata }: Dependencies): StaticBrokerConfig {
  return cache.getOrInsertComputed(config, () =>
    withBrokerFacts(config.statics, metadata.image.brokers.get(config.nodeId)),
  );
}
