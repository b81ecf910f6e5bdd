import { type Clock, type Logger, type NodeId, sleep } from '@trunkline/kernel';
import { DescribeCluster } from '@trunkline/protocol';
import type { RaftStatus } from '@trunkline/raft';
import { NEEDS_MAJORITY, UNHEARD_MS } from '../node/broker-life.js';
import { CONTROLLER_LANE } from '../peers/routed-controller-channel.js';
import type { Peers, Told } from '../peers/peers.js';
import { StartFault, clusterFault } from '../start-fault.js';

export interface FirstDiskOptions {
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
export class ForgottenDisk extends Error {
  override readonly name = 'ForgottenDisk';
}

const LOOK_MS = 10;
const ASK_MS = 500;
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
export async function recogniseDisk(options: FirstDiskOptions): Promise<void> {
  const { nodeId, clusterId, quorum, clock, logger, limitMs } = options;
  const deadlineMs = clock.monotonicMs() + limitMs;
  let isToldAtMs = clock.monotonicMs() + UNHEARD_MS;
  let told: Told<typeof DescribeCluster> | undefined;
  let isAsking = false;
  const ask = async (): Promise<void> => {
    isAsking = true;
    told = await askControllers(options);
    isAsking = false;
  };
  while (quorum.status.mayHaveForgotten) {
    if (told !== undefined) {
      if (told.clusterId !== clusterId) throw clusterFault(nodeId, clusterId);
      const hasLived = told.brokers.some(({ brokerId }) => brokerId === nodeId);
      if (hasLived) throw new ForgottenDisk('the disk of this voter has been replaced');
      quorum.confirmNew();
    } else if (!isAsking) void ask();
    if (clock.monotonicMs() > isToldAtMs) {
      logger.warn(`no active controller yet; ${NEEDS_MAJORITY}`);
      isToldAtMs = Infinity;
    }
    if (clock.monotonicMs() > deadlineMs) {
      const why = `node ${nodeId} could not join within ${limitMs} ms: no active controller is known`;
      throw new StartFault(`${why}; ${NEEDS_MAJORITY}`);
    }
    await sleep(clock, LOOK_MS);
  }
}

/** The controllers that the active controller knows, or undefined if no responding voter is active. Never rejects. */
async function askControllers({
  nodeId,
  voters,
  peers,
}: FirstDiskOptions): Promise<Told<typeof DescribeCluster> | undefined> {
  const others = voters.filter((id) => id !== nodeId);
  const answers = await Promise.all(
    others.map(async (id) => {
      const timing = { timeoutMs: ASK_MS, lane: CONTROLLER_LANE };
      const told = await peers.ask(id, DescribeCluster, CONTROLLERS, timing).catch(() => undefined);
      // Only the active controller has applied everything that was ever committed.
      return told?.errorCode === 0 && told.controllerId === id ? told : undefined;
    }),
  );
  return answers.find((told) => told !== undefined);
}
