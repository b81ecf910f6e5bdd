import { ApiError } from '@trunkline/kernel';
import { featureLevel, listOf, type MetadataManager } from '@trunkline/broker-metadata';
import type { BrokerConfig } from '../../config/broker-config.js';

interface Dependencies {
  readonly config: BrokerConfig;
  readonly metadata: MetadataManager;
}

/** Throws ApiError UNSUPPORTED_VERSION while the consumer group protocol (KIP-848) is switched off. */
export function requireConsumerProtocol({ config, metadata }: Dependencies): void {
  const protocols = listOf(config.text('group.coordinator.rebalance.protocols') ?? '');
  if (!protocols.includes('consumer')) {
    throw new ApiError('UNSUPPORTED_VERSION', 'group.coordinator.rebalance.protocols does not include consumer');
  }
  if (featureLevel(metadata.image, 'group.version') === 0) {
    throw new ApiError('UNSUPPORTED_VERSION', 'The consumer group protocol is off, because group.version is 0');
  }
}
