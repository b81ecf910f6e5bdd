import { ApiError, type Logger, isFirstTime } from '@trunkline/kernel';
import type { RaftRequest, RaftStatus } from '@trunkline/broker-raft';
import { EPOCH_GAP } from './history-gaps.js';
import { StartFault } from '../core/start-fault.js';
import { type DirectoryIdCheckOptions, describeControllers } from './wiped-disk.js';

// A grown or recovered node is the only voter of its quorum. If the nodes that should join it are formatted as initial
// voters, they can elect each other: a rival quorum with the same cluster id and none of the metadata.

const ADVICE = 'if the other nodes are new, stop them, and format blank directories for them with --join';

/** Rejects with a {@link StartFault} if this node is its quorum's only voter while another configured voter leads. */
export async function rejectRivalQuorum(options: DirectoryIdCheckOptions, status: RaftStatus): Promise<void> {
  const { nodeId, clusterId } = options;
  if (!isOnlyVoter(status)) return;
  const rival = await describeControllers(options);
  if (rival?.clusterId !== clusterId) return;
  const why = `node ${nodeId} is the only voter of its metadata, but node ${rival.controllerId} leads a separate quorum`;
  throw new StartFault(`${why} with the same cluster id; ${ADVICE}`);
}

/**
 * Throws INCONSISTENT_CLUSTER_ID for an election request of a rival quorum. Raft would follow a rival with a later
 * epoch, and replace the only copy of the metadata with the rival's.
 */
export function rejectRivalRequest(
  quorum: { readonly status: RaftStatus },
  request: RaftRequest,
  logger: Logger,
): void {
  const sender = electionSender(request);
  if (sender === undefined) return;
  const { status } = quorum;
  if (!isOnlyVoter(status) || sender.id === status.self.id) return;
  // No epoch starts without the only voter, and a grown or recovered quorum has never had the epochs in its gap.
  const isInGap = sender.hasLog && sender.epoch < EPOCH_GAP && status.epoch >= EPOCH_GAP;
  if (sender.epoch <= status.epoch && !isInGap) return;
  const why = `node ${sender.id} belongs to a separate quorum, and is ignored`;
  // A rival's requests repeat many times a second.
  if (isFirstTime(quorum, 'rival')) logger.error(`${why}; ${ADVICE}`);
  throw new ApiError('INCONSISTENT_CLUSTER_ID', why);
}

function isOnlyVoter({ isVoter, voters }: RaftStatus): boolean {
  return isVoter && voters.length === 1;
}

function electionSender(request: RaftRequest): { id: number; epoch: number; hasLog: boolean } | undefined {
  if (request.api === 'vote')
    return { id: request.replicaId, epoch: request.replicaEpoch, hasLog: request.lastOffset > 0 };
  if (request.api !== 'begin-quorum-epoch' && request.api !== 'end-quorum-epoch') return undefined;
  return { id: request.leaderId, epoch: request.leaderEpoch, hasLog: true };
}
