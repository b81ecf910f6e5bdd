import { ApiError, nodeId } from '@trunkline/kernel';
import type { MetadataManager } from '@trunkline/broker-metadata';
import { BrokerRegistration, errorCode } from '@trunkline/kafka-protocol';
import type { ActiveController } from '../../node/active-controller.js';
import { handler } from '../../server/handler.js';

interface Dependencies {
  readonly metadata: MetadataManager;
  readonly activeController: ActiveController;
}

/**
 * BrokerRegistration (62), v0 to v4: registers a starting broker, and responds with its epoch once that is committed.
 * The broker is fenced until a heartbeat asks to unfence it.
 *
 * Errors: INCONSISTENT_CLUSTER_ID, DUPLICATE_BROKER_REGISTRATION while another process with the id is alive, and
 * NOT_CONTROLLER.
 */
export const brokerRegistration = handler<typeof BrokerRegistration, Dependencies>({
  api: BrokerRegistration,
  between: 'nodes',
  handle: async (request, { metadata, activeController }) => {
    const { clusterId } = metadata.image;
    if (request.clusterId !== clusterId) {
      throw new ApiError('INCONSISTENT_CLUSTER_ID', `this is cluster ${clusterId}`);
    }
    const { brokerEpoch } = await activeController.register({
      brokerId: nodeId(request.brokerId),
      incarnationId: request.incarnationId,
      endPoints: request.listeners,
      features: request.features,
      rack: request.rack,
      logDirs: request.logDirs,
      previousBrokerEpoch: request.previousBrokerEpoch,
      heartbeats: true,
    });
    return { throttleTimeMs: 0, errorCode: 0, brokerEpoch };
  },
  failed: (_request, error) => ({ throttleTimeMs: 0, errorCode: errorCode(error.code) }),
});
