import {
  type Clock,
  type Crc32c,
  type Disk,
  type Logger,
  type NodeId,
  type Random,
  epoch,
  offset,
  sleep,
} from '@trunkline/kernel';
import { type MetaProperties, firstDirectoryId, formatDirectory } from '@trunkline/broker-metadata';
import { DescribeCluster } from '@trunkline/kafka-protocol';
import type { BrokerConfig } from '../config/broker-config.js';
import type { Peers } from '../peers/peers.js';
import { CONTROLLER_CONNECTION } from '../peers/routed-controller-channel.js';
import { StartFault } from '../core/start-fault.js';
import { CONTROLLERS } from './wiped-disk.js';
import { voteCodec } from './wire/vote.js';

/** How a voter formats its blank directory at startup. */
export interface VoterFormat {
  /** The cluster id, unless one is configured or another voter reports one. */
  readonly defaultClusterId: string;
  /** The cluster is known to have run before, so the directory always gets a new id, as with `format --join`. */
  readonly join: boolean;
}

export interface FormatVoterOptions {
  readonly config: BrokerConfig;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly random: Random;
  readonly crc32c: Crc32c;
  readonly logger: Logger;
  readonly peers: Peers;
  /** The configured cluster id. */
  readonly clusterId: string | undefined;
}

/** What another voter reports. */
interface VoterState {
  readonly clusterId: string;
  readonly isActiveController: boolean;
  /** It has a controller registration of this node. */
  readonly knowsThisNode: boolean;
  readonly hasSeenElection: boolean;
}

const TIMING = { timeoutMs: 1_000, connectionName: CONTROLLER_CONNECTION };
const POLL_MS = 100;

/**
 * Formats the blank directory of a voter. It gets the id of an initial voter only if nothing shows that the node has
 * run before, because two blank disks with initial ids could elect each other and replace the log of the third.
 *
 * Rejects with a {@link StartFault}, without writing, if the other voters belong to another cluster or cannot tell.
 */
export async function formatVoter(options: FormatVoterOptions, format: VoterFormat): Promise<MetaProperties> {
  const { config, disk, random, logger } = options;
  const { dataDir, nodeId, cluster } = config;
  const hasRun = format.join || (await hasOtherFormattedDirectory(options));
  const voters = await (hasRun ? describeOtherVoters(options) : waitForConclusiveStates(options));
  const clusterId = options.clusterId ?? voters[0]?.clusterId ?? format.defaultClusterId;
  const foreign = voters.find((voter) => voter.clusterId !== clusterId);
  if (foreign !== undefined) {
    const why = `a voter belongs to cluster ${foreign.clusterId}, not ${clusterId}`;
    throw new StartFault(`${dataDir} was not formatted: ${why}; correct the cluster id or controller.quorum.voters`);
  }
  const joins = hasRun || voters.some(({ knowsThisNode }) => knowsThisNode);
  if (joins && cluster.voters.length === 1) {
    const why = `node ${nodeId} is the only voter of a cluster that has run before, and ${dataDir} is blank`;
    throw new StartFault(`${why}; mount its volume or restore a backup`);
  }
  const identity = { clusterId, nodeId, directoryId: joins ? random.uuid() : firstDirectoryId(clusterId, nodeId) };
  await formatDirectory(disk, dataDir, identity);
  const formatted = `formatted ${dataDir} for node ${nodeId} of cluster ${clusterId}`;
  if (joins) logger.warn(`${formatted} as a new disk; it votes once a majority of the voters has added it`);
  else logger.info(formatted);
  return identity;
}

/**
 * Waits while the quorum has had an election and has no active controller. A voter that restarted without a leader has
 * not applied its log, so it may hold a registration of this node that it cannot report.
 */
async function waitForConclusiveStates(options: FormatVoterOptions): Promise<readonly VoterState[]> {
  const { config, clock, logger } = options;
  const deadlineMs = clock.monotonicMs() + config.integer('initial.broker.registration.timeout.ms');
  const why = 'the cluster has run before and has no active controller';
  for (let attempt = 0; ; attempt += 1) {
    const voters = await describeOtherVoters(options);
    if (voters.some((voter) => voter.isActiveController || voter.knowsThisNode)) return voters;
    if (attempt === 0 && !voters.some(({ hasSeenElection }) => hasSeenElection)) return voters;
    if (attempt === 0) logger.info(`waiting to format ${config.dataDir}: ${why}`);
    if (clock.monotonicMs() >= deadlineMs) {
      const advice = 'start a majority of the voters on their own directories';
      throw new StartFault(`${config.dataDir} was not formatted: ${why}; ${advice}`);
    }
    await sleep(clock, POLL_MS);
  }
}

/** The states of the other voters that respond. */
async function describeOtherVoters(options: FormatVoterOptions): Promise<readonly VoterState[]> {
  const others = options.config.cluster.voters.filter(({ nodeId }) => nodeId !== options.config.nodeId);
  const results = await Promise.allSettled(others.map(({ nodeId }) => describeVoter(options, nodeId)));
  return results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []));
}

async function describeVoter({ config, peers, random, crc32c }: FormatVoterOptions, id: NodeId): Promise<VoterState> {
  const { nodeId, cluster } = config;
  const { errorCode, clusterId, controllerId, brokers } = await peers.request(id, DescribeCluster, CONTROLLERS, TIMING);
  if (errorCode !== 0) throw new Error(`node ${id} did not describe its controllers`);
  // A pre-vote with unknown directory ids is rejected and changes nothing, but the response has the voter's epoch.
  const request = voteCodec.writeRequest({
    api: 'vote',
    clusterId,
    voterId: id,
    voterDirectoryId: random.uuid(),
    replicaEpoch: epoch(0),
    replicaId: nodeId,
    replicaDirectoryId: random.uuid(),
    lastOffsetEpoch: epoch(0),
    lastOffset: offset(0),
    preVote: true,
  });
  const response = await peers.request(id, voteCodec.api, request, TIMING);
  const { leaderEpoch } = voteCodec.readResponse(response, { listenerName: cluster.controllerListener, crc32c });
  return {
    clusterId,
    isActiveController: controllerId === id,
    knowsThisNode: brokers.some(({ brokerId }) => brokerId === nodeId),
    hasSeenElection: leaderEpoch > 0,
  };
}

/** The other directories of `log.dirs` are formatted after this one, so a formatted one proves an earlier start. */
async function hasOtherFormattedDirectory({ config, disk }: FormatVoterOptions): Promise<boolean> {
  const listings = await Promise.all(config.logDirs.map((dir) => disk.list(dir).catch((): readonly string[] => [])));
  return listings.flat().includes('meta.properties');
}
