import { nodeId } from '@trunkline/kernel';
import { BrokerHeartbeat, errorCode } from '@trunkline/kafka-protocol';
import type { ActiveController } from '../../node/active-controller.js';
import { handler } from '../../server/handler.js';

interface Dependencies {
  readonly activeController: ActiveController;
}

/**
 * BrokerHeartbeat (63), v0 to v2: a broker reports its metadata offset and its desired state. The active controller
 * unfences it, fences it, or moves its leaderships away before it shuts down (KIP-841).
 *
 * When the heartbeat connection closes, the controller probes the broker (see `ActiveController`). Cordoned directories
 * (KIP-1066) are not supported.
 */
export const brokerHeartbeat = handler<typeof BrokerHeartbeat, Dependencies>({
  api: BrokerHeartbeat,
  between: 'nodes',
  handle: async (request, { activeController }, context) => {
    const { brokerId, brokerEpoch, currentMetadataOffset, wantFence, wantShutDown, offlineLogDirs } = request;
    const response = await activeController.heartbeat(
      {
        brokerId: nodeId(brokerId),
        brokerEpoch,
        currentMetadataOffset: Number(currentMetadataOffset),
        wantFence,
        wantShutDown,
        offlineLogDirs,
      },
      context,
    );
    const { isCaughtUp, isFenced, shouldShutDown } = response;
    return { throttleTimeMs: 0, errorCode: 0, isCaughtUp, isFenced, shouldShutDown };
  },
  failed: (_request, error) => ({ throttleTimeMs: 0, errorCode: errorCode(error.code), shouldShutDown: false }),
});
