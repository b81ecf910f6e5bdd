import { type Clock, type Logger, type NodeId, sleep } from '@trunkline/kernel';
import { DescribeCluster } from '@trunkline/kafka-protocol';
import type { RaftStatus } from '@trunkline/broker-raft';
import { NEEDS_MAJORITY, FIRST_WARNING_MS } from './quorum-wait.js';
import { CONTROLLER_CONNECTION } from '../peers/routed-controller-channel.js';
import type { Peers, PeerResponse } from '../peers/peers.js';
import { StartFault, clusterMismatchError } from '../core/start-fault.js';

export interface DirectoryIdCheckOptions {
  readonly nodeId: NodeId;
  /** The cluster id in this node's directory. */
  readonly clusterId: string;
  /** This node's replica of the metadata. */
  readonly quorum: { readonly status: Pick<RaftStatus, 'mayHaveForgotten'>; confirmNew(): void };
  /** controller.quorum.voters */
  readonly voters: readonly NodeId[];
  readonly peers: Peers;
  readonly clock: Clock;
  readonly logger: Logger;
  /** initial.broker.registration.timeout.ms */
  readonly limitMs: number;
}

/** The disk reuses the directory id of a lost disk without its votes and records, so it needs a new id. */
export class WipedDiskError extends Error {
  override readonly name = 'ForgottenDisk';
}

const POLL_MS = 10;
const REQUEST_TIMEOUT_MS = 500;
/** A DescribeCluster request for the registered controllers and the active one. */
export const CONTROLLERS = { includeClusterAuthorizedOperations: false, endpointType: 2 };

/**
 * Resolves when this node may join the quorum under its directory id. That is the case if it has participated before,
 * if it took part in the first election, or if its node id was never registered as a controller (a late start in a new
 * cluster).
 *
 * Rejects with {@link WipedDiskError} if the id was registered before: the disk was wiped and formatted without --join.
 * Rejects with a {@link StartFault} if there is no leader for too long, or if the controller belongs to another
 * cluster.
 */
export async function verifyDirectoryId(options: DirectoryIdCheckOptions): Promise<void> {
  const { nodeId, clusterId, quorum, clock, logger, limitMs } = options;
  const deadlineMs = clock.monotonicMs() + limitMs;
  let warnAtMs = clock.monotonicMs() + FIRST_WARNING_MS;
  let response: PeerResponse<typeof DescribeCluster> | undefined;
  let isInFlight = false;
  const refresh = async (): Promise<void> => {
    isInFlight = true;
    response = await describeControllers(options);
    isInFlight = false;
  };
  while (quorum.status.mayHaveForgotten) {
    if (response !== undefined) {
      if (response.clusterId !== clusterId) throw clusterMismatchError(nodeId, clusterId);
      const wasRegistered = response.brokers.some(({ brokerId }) => brokerId === nodeId);
      if (wasRegistered) throw new WipedDiskError('the disk of this voter has been replaced');
      quorum.confirmNew();
    } else if (!isInFlight) void refresh();
    if (clock.monotonicMs() > warnAtMs) {
      logger.warn(`no active controller yet; ${NEEDS_MAJORITY}`);
      warnAtMs = Infinity;
    }
    if (clock.monotonicMs() > deadlineMs) {
      const why = `node ${nodeId} could not join within ${limitMs} ms: no active controller is known`;
      throw new StartFault(`${why}; ${NEEDS_MAJORITY}`);
    }
    await sleep(clock, POLL_MS);
  }
}

/** The controllers that the active controller knows, or undefined if no responding voter is active. Never rejects. */
export async function describeControllers({
  nodeId,
  voters,
  peers,
}: DirectoryIdCheckOptions): Promise<PeerResponse<typeof DescribeCluster> | undefined> {
  const others = voters.filter((id) => id !== nodeId);
  const results = await Promise.all(
    others.map(async (id) => {
      const timing = { timeoutMs: REQUEST_TIMEOUT_MS, connectionName: CONTROLLER_CONNECTION };
      const response = await peers.request(id, DescribeCluster, CONTROLLERS, timing).catch(() => undefined);
      // Only the active controller has applied everything that was ever committed.
      return response?.errorCode === 0 && response.controllerId === id ? response : undefined;
    }),
  );
  return results.find((response) => response !== undefined);
}
