import { type Disk, type Logger, type NodeId, type Uuid, epoch, offset, utf8 } from '@trunkline/kernel';
import { replaceFile } from '@trunkline/broker-log';
import type { FoundLog } from '@trunkline/broker-metadata';
import { DescribeQuorum } from '@trunkline/kafka-protocol';
import type { Peers } from '../peers/peers.js';
import { CONTROLLER_CONNECTION } from '../peers/routed-controller-channel.js';
import { StartFault } from '../core/start-fault.js';
import { DESCRIBE_METADATA_QUORUM } from './voter-auto-join.js';

export interface StaleDiskOptions {
  readonly nodeId: NodeId;
  readonly directoryId: Uuid;
  /** controller.quorum.voters */
  readonly voters: readonly NodeId[];
  readonly peers: Peers;
  readonly disk: Disk;
  /** The directory of the metadata log. */
  readonly dir: string;
  readonly logger: Logger;
}

/** Stalled voters must not delay a start for long. A running voter responds within milliseconds. */
const REQUEST_TIMEOUT_MS = 500;
/**
 * Keeps the node from starting until the operator removes it. Otherwise a supervisor could restart the node when no
 * leader can detect the loss.
 */
export const OLDER_COPY_MARKER = 'older-copy';
/** Exists while `recover-quorum` changes the node's files. */
export const RECOVERY_MARKER = 'unfinished-recovery';

/**
 * Rejects with a {@link StartFault} if this node's metadata log is shorter than it was, because an older copy was
 * restored or the disk lost synced data. The leader knows each replica's progress in its epoch. Without a leader, or if
 * the leader has not seen this node yet, the loss is not detectable. A log with a torn last batch is repaired as usual.
 */
export async function rejectStaleDisk(
  options: StaleDiskOptions,
  found: FoundLog,
  markDamaged: () => Promise<void>,
): Promise<void> {
  const { nodeId, voters, disk, dir, logger } = options;
  const others = voters.filter((id) => id !== nodeId);
  const known = await Promise.any(others.map((id) => fetchOwnProgress(options, id))).catch(() => undefined);
  if (known === undefined || known.epoch < found.epoch) return; // A stale leader.
  if (known.epoch === found.epoch && known.endOffset <= found.endOffset) return;
  await markDamaged(); // First, so that the node does not vote until it has caught up, whatever happens to the marker.
  const here = `its metadata log ends at offset ${found.endOffset} of epoch ${found.epoch}`;
  const why = `${here}, and the leader has seen it at offset ${known.endOffset} of epoch ${known.epoch}`;
  const isBroken = found.wasTorn && known.epoch === found.epoch;
  if (isBroken) return logger.warn(`the disk of node ${nodeId} is damaged: ${why}; the rest is fetched again`);
  await replaceFile(disk, dir, OLDER_COPY_MARKER, utf8(`${why}\n`));
  throw staleDiskError(nodeId, dir, why);
}

/**
 * Throws a {@link StartFault} if {@link rejectStaleDisk} rejected an earlier start, or a recovery was
 * interrupted. `names` lists `dir`.
 */
export function rejectMarkedDisk(nodeId: NodeId, dir: string, names: readonly string[]): void {
  if (names.includes(RECOVERY_MARKER)) {
    throw new StartFault(`"trunkline-broker recover-quorum" was interrupted on node ${nodeId}; run it again`);
  }
  if (names.includes(OLDER_COPY_MARKER)) throw staleDiskError(nodeId, dir, 'detected by an earlier start');
}

function staleDiskError(nodeId: NodeId, dir: string, why: string): StartFault {
  const catchUp = `remove ${dir}/${OLDER_COPY_MARKER} to let it catch up from the other nodes; it does not vote until it has`;
  return new StartFault(
    `the data directory of node ${nodeId} is an older copy (${why}); start the node on its current directory, or ${catchUp}`,
  );
}

/**
 * This node's progress according to node `id`. Rejects if that node does not lead, or has not seen this one in its
 * epoch.
 */
async function fetchOwnProgress(
  { nodeId, directoryId, peers }: StaleDiskOptions,
  id: NodeId,
): Promise<Omit<FoundLog, 'wasTorn'>> {
  const timing = { timeoutMs: REQUEST_TIMEOUT_MS, connectionName: CONTROLLER_CONNECTION };
  const { topics } = await peers.request(id, DescribeQuorum, DESCRIBE_METADATA_QUORUM, timing);
  const { errorCode, leaderEpoch, currentVoters, observers } = topics[0]!.partitions[0]!;
  const self = [...currentVoters, ...observers].find(
    (one) => one.replicaId === nodeId && one.replicaDirectoryId === directoryId,
  );
  if (errorCode !== 0 || self === undefined || self.logEndOffset < 0) throw new Error('progress is unknown');
  return { epoch: epoch(leaderEpoch), endOffset: offset(Number(self.logEndOffset)) };
}
