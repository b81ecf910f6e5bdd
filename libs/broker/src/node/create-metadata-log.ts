import {
  ApiError,
  type Clock,
  type Crc32c,
  type Disk,
  type Logger,
  type Network,
  type Random,
} from '@trunkline/kernel';
import {
  DiskMetadataLog,
  DiskRaftStorage,
  type MetaProperties,
  type MetadataLog,
  QuorumMetadataLog,
  firstDirectoryId,
} from '@trunkline/broker-metadata';
import { type RaftConfig, type Voter, raftConfig } from '@trunkline/broker-raft';
import type { BrokerConfig } from '../config/broker-config.js';
import type { ClusterConfig } from '../config/cluster.js';
import type { Peers } from '../peers/peers.js';
import { rejectMarkedDisk, rejectStaleDisk } from '../quorum/stale-disk.js';
import { rejectDuplicateNode } from '../quorum/duplicate-node.js';
import { WireRaftTransport } from '../quorum/wire-raft-transport.js';
import { StartFault } from '../core/start-fault.js';
import { QUORUM_STATE, metadataDirOf } from '../directories/metadata-directory.js';

export interface MetadataLogOptions {
  readonly config: BrokerConfig;
  /** The identity in the data directory. */
  readonly identity: MetaProperties;
  /** The connections to the other nodes. */
  readonly peers: Peers;
  readonly disk: Disk;
  readonly network: Network;
  readonly clock: Clock;
  readonly random: Random;
  readonly crc32c: Crc32c;
  readonly logger: Logger;
}

/** The metadata log of a node: a local log, or a replica of the quorum's log. */
export interface NodeMetadataLog {
  readonly log: MetadataLog;
  /** The same object as `log` in a cluster; undefined on a single node. */
  readonly quorum: QuorumMetadataLog | undefined;
  /** Closes the log's connections. */
  readonly close: () => void;
}

/** The leader parks an empty fetch for this share of the fetch timeout, so that three fetches fit into it. */
const FETCH_WAIT_SHARE = 0.3;

/**
 * Creates the metadata log without opening it. Rejects with a {@link StartFault} if the directory holds the other kind
 * of log or is marked as an older copy, or if this node is already running.
 */
export async function createMetadataLog(options: MetadataLogOptions): Promise<NodeMetadataLog> {
  const { config, identity, disk, network, clock, random, crc32c, logger } = options;
  const dir = metadataDirOf(config);
  const names = await disk.list(dir).catch((): readonly string[] => []);
  rejectOtherLogKind(dir, names, config.cluster.isAlone);
  rejectMarkedDisk(config.nodeId, dir, names);
  if (config.cluster.isAlone) {
    return { log: new DiskMetadataLog({ disk, dir, clock, crc32c, logger }), quorum: undefined, close: () => {} };
  }
  const raft = readRaftConfig(config, identity, random);
  const { requestTimeoutMs } = raft;
  const { controllerListener: listenerName, voters } = config.cluster;
  const context = { nodeId: config.nodeId, listenerName, network, clock, random, crc32c };
  await rejectDuplicateNode({ ...context, ...identity, voters });
  const transport = new WireRaftTransport({ ...context, voters, logger, requestTimeoutMs });
  const storage = storageOf(options, dir);
  const quorum = new QuorumMetadataLog({ config: raft, storage, transport, clock, crc32c, logger });
  return { log: quorum, quorum, close: () => transport.close() };
}

function storageOf({ config, identity, peers, ...context }: MetadataLogOptions, dir: string): DiskRaftStorage {
  const voters = config.cluster.voters.map(({ nodeId }) => nodeId);
  const { disk, logger } = context;
  return new DiskRaftStorage({
    ...context,
    dir,
    canRepair: canRepair(config),
    inspect: (...found) => rejectStaleDisk({ ...identity, voters, peers, disk, dir, logger }, ...found),
  });
}

/** The voters in controller.quorum.voters, with their initial directory ids. */
export function firstVoters({ voters, controllerListener: name }: ClusterConfig, clusterId: string): readonly Voter[] {
  return voters.map(({ nodeId: id, host, port }) => ({
    id,
    directoryId: firstDirectoryId(clusterId, id),
    endpoints: [{ name, host, port }],
  }));
}

/** Whether other nodes have a copy from which a damaged log can be repaired. */
function canRepair({ cluster: { voters, isController } }: BrokerConfig): boolean {
  return voters.length > 1 || !isController;
}

function readRaftConfig(config: BrokerConfig, identity: MetaProperties, random: Random): RaftConfig {
  const { cluster, nodeId } = config;
  const { clusterId, directoryId } = identity;
  const fetchTimeoutMs = config.integer('controller.quorum.fetch.timeout.ms');
  const requestTimeoutMs = config.integer('controller.quorum.request.timeout.ms');
  const voters = firstVoters(cluster, clusterId);
  const fetchMaxWaitMs = Math.max(1, Math.floor(FETCH_WAIT_SHARE * Math.min(fetchTimeoutMs, requestTimeoutMs)));
  try {
    return raftConfig({
      clusterId,
      self: { id: nodeId, directoryId },
      endpoints: voters.find(({ id }) => id === nodeId)?.endpoints ?? [],
      initialVoters: voters,
      random,
      electionTimeoutMs: config.integer('controller.quorum.election.timeout.ms'),
      electionBackoffMaxMs: config.integer('controller.quorum.election.backoff.max.ms'),
      fetchTimeoutMs,
      fetchMaxWaitMs,
      requestTimeoutMs,
      retryBackoffMs: config.integer('controller.quorum.retry.backoff.ms'),
    });
  } catch (reason) {
    if (!(reason instanceof ApiError)) throw reason;
    throw new StartFault(`the controller.quorum.* settings are inconsistent: ${reason.detail}`, { cause: reason });
  }
}

/**
 * Single-node and quorum logs have the same format, but neither honors the other's guarantees, so they must not be
 * mixed.
 */
function rejectOtherLogKind(dir: string, names: readonly string[], isAlone: boolean): void {
  const isQuorums = names.includes(QUORUM_STATE);
  if (isAlone && isQuorums) {
    const why = `${dir} is a replica of a cluster's metadata, and this node was started without controller.quorum.voters`;
    throw new StartFault(`${why}; set the voters, or use another directory`);
  }
  if (!isAlone && !isQuorums && names.some((name) => name.endsWith('.log'))) {
    const why = `${dir} holds the metadata of a cluster of one, and controller.quorum.voters names a cluster`;
    throw new StartFault(`${why}: convert it with "trunkline-broker grow", or start this node without voters`);
  }
}
