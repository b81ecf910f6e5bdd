import { ApiError, nodeId } from '@trunkline/kernel';
import type { MetadataManager } from '@trunkline/broker-metadata';
import { UnregisterBroker } from '@trunkline/kafka-protocol';
import type { BrokerConfig } from '../../config/broker-config.js';
import { handler } from '../../server/handler.js';
import { adminError } from '../admin-error.js';

interface Dependencies {
  readonly config: BrokerConfig;
  readonly metadata: MetadataManager;
}

/**
 * UnregisterBroker (64), v0: removes a broker that is permanently gone. Its replicas stay assigned to it until they are
 * reassigned. Returns POLICY_VIOLATION if it may have the only copy of a record, or is cordoned and has replicas.
 *
 * A single node cannot unregister itself, and returns INVALID_REQUEST.
 */
export const unregisterBroker = handler<typeof UnregisterBroker, Dependencies>({
  api: UnregisterBroker,
  handle: async ({ brokerId }, { metadata, config }) => {
    if (config.cluster.isAlone && brokerId === config.nodeId) {
      throw new ApiError('INVALID_REQUEST', `broker ${brokerId} is the only broker and cannot be unregistered`);
    }
    await metadata.submit((controller) => controller.decommissions.unregister(nodeId(brokerId)));
    return { throttleTimeMs: 0, ...adminError(undefined) };
  },
  failed: (_request, error) => ({ throttleTimeMs: 0, ...adminError(error) }),
});
