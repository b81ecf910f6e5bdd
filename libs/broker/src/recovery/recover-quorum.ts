import { type Clock, type Crc32c, type Disk, type Network, type NodeId, type Random, nodeId } from '@trunkline/kernel';
import {
  type StoppedReplica,
  readStoppedReplica,
  recordsOf,
  replaceQuorumLog,
  withoutDecommissions,
} from '@trunkline/broker-metadata';
import { RECOVERY_MARKER } from '../quorum/stale-disk.js';
import { StartFault } from '../core/start-fault.js';
import { EPOCH_GAP } from '../quorum/history-gaps.js';
import { type RecoveryPlan, lossRecords, planRecovery } from './recovery-plan.js';
import { StoppedNode } from './stopped-node.js';

export interface RecoveryDependencies {
  readonly disk: Disk;
  readonly network: Network;
  readonly clock: Clock;
  readonly random: Random;
  readonly crc32c: Crc32c;
}

/** What a rebuild would do. */
export interface RebuildReport extends Omit<RecoveryPlan, 'records'> {
  readonly nodeId: NodeId;
  readonly clusterId: string;
  /** Of several survivors, the one with the latest epoch, and then the highest offset, has the newest metadata. */
  readonly lastEpoch: number;
  readonly endOffset: number;
  /** The node knows that it has lost metadata records. */
  readonly needsRepair: boolean;
  readonly voterIds: readonly NodeId[];
  /** The other voters that accept connections at their stored addresses. */
  readonly reachableVoterIds: readonly NodeId[];
  readonly lostBrokerIds: readonly NodeId[];
  readonly savedMetadataDir: string;
}

export interface RebuildOptions {
  /** All data directories of the node. */
  readonly dirs: readonly string[];
  /** The other nodes whose partitions survive. */
  readonly survivorIds: readonly number[];
  /** Nothing is changed unless this resolves with true. */
  readonly confirm: (report: RebuildReport) => Promise<boolean>;
}

export interface JoinOptions {
  readonly dirs: readonly string[];
  /** The id of the rebuilt cluster. */
  readonly clusterId: string;
  readonly confirm: (report: Pick<RebuildReport, 'nodeId' | 'clusterId' | 'savedMetadataDir'>) => Promise<boolean>;
}

/** Broker epochs are metadata offsets, so this keeps the lost history's epochs from being valid again. */
const OFFSET_GAP = 2 ** 30;
const PROBE_MS_MAX = 2_000;

/**
 * Makes a stopped node the only voter of a new cluster, which has its metadata. The new cluster id keeps the former
 * nodes out. Resolves with that id, or with undefined if the rebuild was not confirmed.
 */
export function rebuildQuorum(deps: RecoveryDependencies, options: RebuildOptions): Promise<string | undefined> {
  const { disk, clock, random, crc32c } = deps;
  return StoppedNode.use(disk, options.dirs, async (node) => {
    const { identity, metadataDir: dir, savedMetadataDir } = node;
    const replica = await readStoppedReplica(disk, dir, crc32c);
    const survivors = new Set([identity.nodeId, ...options.survivorIds.map(nodeId)]);
    requireSurvivors(replica, node, survivors);
    requireAllDirectories(replica, node, options.dirs);
    const { image, voters, lastEpoch, epoch, needsRepair } = replica;
    const { records: planned, ...losses } = planRecovery(withoutDecommissions([...recordsOf(image)]), survivors);
    const report = {
      ...losses,
      nodeId: identity.nodeId,
      clusterId: identity.clusterId,
      savedMetadataDir,
      lastEpoch,
      endOffset: image.endOffset,
      needsRepair,
      voterIds: voters.map(({ id }) => id),
      reachableVoterIds: await reachableVoters(deps.network, replica, identity.nodeId),
      lostBrokerIds: [...image.brokers.keys()].filter((id) => !survivors.has(id)),
    };
    if (!(await options.confirm(report))) return undefined;
    const clusterId = random.uuid();
    const records = [...planned, ...lossRecords(image, clock.nowMs())];
    const seed = { disk, dir, crc32c, records, endOffset: image.endOffset + OFFSET_GAP, timestampMs: clock.nowMs() };
    // The node announces its configured address once it leads.
    const self = { id: identity.nodeId, directoryId: identity.directoryId, endpoints: [] };
    await node.moveToCluster(clusterId, () => replaceQuorumLog(seed, epoch + EPOCH_GAP, [self]));
    return clusterId;
  });
}

/** Moves a stopped node into a rebuilt cluster. It keeps its partitions, and fetches the metadata when it starts. */
export function joinRebuiltQuorum({ disk, crc32c }: RecoveryDependencies, options: JoinOptions): Promise<boolean> {
  const { dirs, clusterId } = options;
  return StoppedNode.use(disk, dirs, async (node) => {
    const { identity, metadataDir, savedMetadataDir } = node;
    if (!/^[\w-]{22}$/.test(clusterId)) {
      throw new StartFault(`"${clusterId}" is not the id of a rebuilt cluster; use the one that the rebuild printed`);
    }
    if (identity.clusterId === clusterId && !node.isUnfinished) {
      throw new StartFault(`node ${identity.nodeId} already belongs to cluster ${clusterId}`);
    }
    const replica = await readStoppedReplica(disk, metadataDir, crc32c).catch(() => undefined); // It may be damaged.
    if (replica !== undefined) requireAllDirectories(replica, node, dirs);
    if (!(await options.confirm({ ...identity, savedMetadataDir }))) return false;
    await node.moveToCluster(clusterId, async () => {
      for (const name of await disk.list(metadataDir)) {
        if (name !== RECOVERY_MARKER) await disk.remove(`${metadataDir}/${name}`);
      }
    });
    return true;
  });
}

function requireSurvivors(
  { image }: StoppedReplica,
  { identity, metadataDir }: StoppedNode,
  survivors: ReadonlySet<NodeId>,
): void {
  if (image.brokers.size === 0) throw new StartFault(`${metadataDir} holds no metadata; use another surviving node`);
  const unknown = [...survivors].find((id) => id !== identity.nodeId && !image.brokers.has(id));
  if (unknown !== undefined) {
    throw new StartFault(
      `node ${unknown} is not a broker of this cluster, which has ${[...image.brokers.keys()].join(', ')}`,
    );
  }
}

/** A directory that kept the former cluster id would keep the node from starting. */
function requireAllDirectories({ image }: StoppedReplica, { identity }: StoppedNode, dirs: readonly string[]): void {
  const registered = image.brokers.get(identity.nodeId)?.logDirs.length ?? 0;
  if (dirs.length < registered) {
    throw new StartFault(`node ${identity.nodeId} has ${registered} data directories; name all of them`);
  }
}

async function reachableVoters(network: Network, { voters }: StoppedReplica, self: NodeId): Promise<readonly NodeId[]> {
  const probes = voters.map(async ({ id, endpoints: [endpoint] }) => {
    if (id === self || endpoint === undefined) return [];
    const link = await network.connect(endpoint, PROBE_MS_MAX).catch(() => undefined);
    link?.open({ data() {}, drained() {}, closed() {} });
    link?.destroy();
    return link === undefined ? [] : [id];
  });
  return (await Promise.all(probes)).flat();
}
