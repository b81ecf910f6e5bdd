import { ApiError, type Uuid, ZERO_UUID } from '@trunkline/kernel';
import type { MetadataManager, QuorumMetadataLog } from '@trunkline/broker-metadata';
import type { BrokerConfig } from '../../config/broker-config.js';
import type { AnyHandler } from '../../server/handler.js';

interface Dependencies {
  readonly config: BrokerConfig;
  readonly metadata: MetadataManager;
  readonly quorum: QuorumMetadataLog | undefined;
}

/** The fields of AddRaftVoter and RemoveRaftVoter. Only the former has listeners. */
interface VoterChange {
  readonly clusterId: string | null;
  readonly voterId: number;
  readonly voterDirectoryId: Uuid;
  readonly listeners?: readonly unknown[];
}

/**
 * Makes a single node reject a voter change with the error of a Kafka quorum of one. A valid new voter gets
 * UNSUPPORTED_VERSION, as in a static quorum (`kraft.version` 0). Tools do not retry any of these errors.
 */
export function rejectedOnSingleNode<Inner>(inner: AnyHandler<Inner>): AnyHandler<Inner & Dependencies> {
  return {
    ...inner,
    handle: (request, components, context) => {
      if (components.quorum === undefined) throw rejectionOf(request as VoterChange, components);
      return inner.handle(request, components, context);
    },
  };
}

function rejectionOf(request: VoterChange, { metadata: { image }, config }: Dependencies): ApiError {
  const { clusterId, voterId, voterDirectoryId, listeners } = request;
  if (clusterId !== null && clusterId !== image.clusterId) {
    return new ApiError('INCONSISTENT_CLUSTER_ID', `The id of this cluster is ${image.clusterId}`);
  }
  if (voterId < 0 || voterDirectoryId === ZERO_UUID) {
    return new ApiError('INVALID_REQUEST', 'A voter needs a node id and a directory id');
  }
  if (listeners === undefined) {
    return new ApiError('VOTER_NOT_FOUND', `Node ${config.nodeId} is the only voter, and cannot be removed`);
  }
  if (listeners.length === 0) return new ApiError('INVALID_REQUEST', 'A new voter needs a listener');
  if (voterId === config.nodeId) return new ApiError('DUPLICATE_VOTER', `Node ${voterId} is already a voter`);
  return new ApiError(
    'UNSUPPORTED_VERSION',
    'This node runs without controller.quorum.voters (kraft.version 0), so its voters cannot be changed',
  );
}
