import { type Clock, type Logger, type NodeId, type Uuid, asError, sleep } from '@trunkline/kernel';
import { type Endpoint, type MetadataManager, SUPPORTED_FEATURES } from '@trunkline/broker-metadata';
import { ControllerRegistration, DescribeCluster, errorName } from '@trunkline/kafka-protocol';
import { NO_LEADER } from '@trunkline/broker-raft';
import type { ControllerChannel } from '../peers/controller-channel.js';
import { CONTROLLERS } from '../quorum/wiped-disk.js';
import { StartFault, clusterMismatchError } from '../core/start-fault.js';

export interface RegisterControllerOptions {
  readonly nodeId: NodeId;
  readonly incarnationId: Uuid;
  /** The endpoints of the controller listener. */
  readonly endPoints: readonly Endpoint[];
  readonly metadata: Pick<MetadataManager, 'image' | 'role' | 'watchImage'>;
  readonly channel: ControllerChannel;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Whether this node is shutting down, which abandons the registration. */
  readonly isClosing: () => boolean;
  /** Called once if another process later registers under this id. This process must then stop. */
  readonly onReplaced: (reason: StartFault) => void;
}

const REQUEST_TIMEOUT_MS = 5_000;
const RETRY_MS = 100;
const FATAL_ERRORS = new Set(['UNSUPPORTED_VERSION', 'INVALID_REGISTRATION']);

/**
 * Registers this controller's endpoints and features with the active controller, which may be this node (KIP-919).
 * Retries until it succeeds. Rejects with a {@link StartFault} if this build does not support the cluster's feature
 * levels, or if the node's directory belongs to another cluster.
 */
export async function registerController(options: RegisterControllerOptions): Promise<void> {
  const { nodeId: controllerId, incarnationId, endPoints: listeners, channel, clock, logger, isClosing } = options;
  const request = { controllerId, incarnationId, zkMigrationReady: false, listeners, features: SUPPORTED_FEATURES };
  watchSuccessor(options);
  while (!isClosing()) {
    try {
      if (await isSameCluster(options)) {
        const { errorCode, errorMessage } = await channel.request(ControllerRegistration, request, REQUEST_TIMEOUT_MS);
        if (errorCode === 0) return;
        const code = errorName(errorCode);
        if (FATAL_ERRORS.has(code))
          throw new StartFault(`the cluster rejected controller ${controllerId}: ${errorMessage ?? code}`);
      }
    } catch (reason) {
      if (reason instanceof StartFault) throw reason;
      logger.debug(`controller ${controllerId} could not register yet: ${asError(reason).message}`);
    }
    await sleep(clock, RETRY_MS);
  }
}

/**
 * Whether the active controller is known to belong to this node's cluster; a registration carries no cluster id. A
 * leader that the local replica follows does, because Raft checks the id. Rejects with a {@link StartFault} if the
 * voters belong to another cluster.
 */
async function isSameCluster({ nodeId, metadata, channel }: RegisterControllerOptions): Promise<boolean> {
  if (metadata.role.leaderId !== NO_LEADER) return true;
  const { errorCode, controllerId, clusterId } = await channel.request(
    DescribeCluster,
    CONTROLLERS,
    REQUEST_TIMEOUT_MS,
  );
  if (errorCode !== 0 || controllerId === NO_LEADER) return false;
  const own = metadata.image.clusterId;
  if (clusterId !== own) throw clusterMismatchError(nodeId, own);
  return true;
}

/** The latest registration of an id wins, because two processes must not share one vote. */
function watchSuccessor({ nodeId, incarnationId, metadata, isClosing, onReplaced }: RegisterControllerOptions): void {
  let isRegistered = false;
  metadata.watchImage(({ controllers }) => {
    const isNewest = controllers.get(nodeId)?.incarnationId === incarnationId;
    const isReplaced = isRegistered && !isNewest;
    isRegistered = isNewest;
    if (!isReplaced || isClosing()) return;
    onReplaced(new StartFault(`another process has registered as controller ${nodeId}; give each its own node.id`));
  });
}
