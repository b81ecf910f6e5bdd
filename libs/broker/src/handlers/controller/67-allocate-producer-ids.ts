import { nodeId } from '@trunkline/kernel';
import type { MetadataManager } from '@trunkline/broker-metadata';
import { AllocateProducerIds, errorCode } from '@trunkline/kafka-protocol';
import { handler } from '../../server/handler.js';

interface Dependencies {
  readonly metadata: MetadataManager;
}

/** AllocateProducerIds (67), v0: allocates an exclusive block of producer ids to a broker. */
export const allocateProducerIds = handler<typeof AllocateProducerIds, Dependencies>({
  api: AllocateProducerIds,
  between: 'nodes',
  handle: async ({ brokerId, brokerEpoch }, { metadata }) => {
    const { first, size } = await metadata.submit((controller) =>
      controller.allocateProducerIds(nodeId(brokerId), brokerEpoch),
    );
    return { throttleTimeMs: 0, errorCode: 0, producerIdStart: first, producerIdLen: Number(size) };
  },
  failed: (_request, error) => ({
    throttleTimeMs: 0,
    errorCode: errorCode(error.code),
    producerIdStart: -1n,
    producerIdLen: 0,
  }),
});
