import { type Disk, type Logger, type NodeId, type Uuid, epoch, offset, utf8 } from '@trunkline/kernel';
import { replaceFile } from '@trunkline/log';
import type { FoundLog } from '@trunkline/metadata';
import { DescribeQuorum } from '@trunkline/protocol';
import type { Peers } from '../peers/peers.js';
import { CONTROLLER_LANE } from '../peers/routed-controller-channel.js';
import { StartFault } from '../start-fault.js';
import { ABOUT_METADATA } from './voter-place.js';

export interface OlderDiskOptions {
  readonly nodeId: NodeId;
  readonly directoryId: Uuid;
  /** controller.quorum.voters */
  readonly voters: readonly NodeId[];
  readonly peers: Peers;
  readonly disk: Disk;
  /** Of the metadata log. */
  readonly dir: string;
  readonly logger: Logger;
}

/** Two voters that stand still must not hold up a start for long; whoever runs answers in a few ms. */
const ASK_MS = 500;
/** A supervisor starts a node again, perhaps when nobody can tell any more: the refusal stands until people remove this. */
const NOTE = 'older-copy';

/**
 * Rejects with a {@link StartFault} when this node had more on its disk than is there now: somebody put an older copy back,
 * or the disk lost what it had synced. The leader knows how far each replica has come in its reign; when nobody leads, or
 * the leader has not heard of this one yet, nobody can tell. A log whose last batch is broken is repaired as any other is.
 */
export async function refuseOlderDisk(
  options: OlderDiskOptions,
  found: FoundLog,
  markDamaged: () => Promise<void>,
): Promise<void> {
  const { nodeId, voters, disk, dir, logger } = options;
  const others = voters.filter((id) => id !== nodeId);
  const known = await Promise.any(others.map((id) => askLeader(options, id))).catch(() => undefined);
  if (known === undefined || known.epoch < found.epoch) return; // It leads no more, and does not know yet.
  if (known.epoch === found.epoch && known.endOffset <= found.endOffset) return;
  await markDamaged(); // First: whatever becomes of the note, it has no vote until it has caught up (C19).
  const here = `its metadata log ends at offset ${found.endOffset} of epoch ${found.epoch}`;
  const why = `${here}, and the leader has seen it at offset ${known.endOffset} of epoch ${known.epoch}`;
  const isBroken = found.wasTorn && known.epoch === found.epoch;
  if (isBroken) return logger.warn(`the disk of node ${nodeId} is damaged: ${why}; the rest is fetched again`);
  await replaceFile(disk, dir, NOTE, utf8(`${why}\n`));
  throw olderFault(nodeId, dir, why);
}

/** Throws a {@link StartFault} when an earlier start was refused by {@link refuseOlderDisk}. `names`: what is in `dir`. */
export function refuseNotedDisk(nodeId: NodeId, dir: string, names: readonly string[]): void {
  if (names.includes(NOTE)) throw olderFault(nodeId, dir, 'an earlier start has found that');
}

function olderFault(nodeId: NodeId, dir: string, why: string): StartFault {
  const catchUp = `remove ${dir}/${NOTE}: then it takes what the others have, and has no vote until it has caught up`;
  return new StartFault(
    `the data directory of node ${nodeId} is an older copy (${why}); start it on its present one, or ${catchUp}`,
  );
}

/** How far `id` has seen this node. Rejects when it does not lead, or has not heard of it in its reign. */
async function askLeader(
  { nodeId, directoryId, peers }: OlderDiskOptions,
  id: NodeId,
): Promise<Omit<FoundLog, 'wasTorn'>> {
  const timing = { timeoutMs: ASK_MS, lane: CONTROLLER_LANE };
  const { topics } = await peers.ask(id, DescribeQuorum, ABOUT_METADATA, timing);
  const { errorCode, leaderEpoch, currentVoters, observers } = topics[0]!.partitions[0]!;
  const self = [...currentVoters, ...observers].find(
    (one) => one.replicaId === nodeId && one.replicaDirectoryId === directoryId,
  );
  if (errorCode !== 0 || self === undefined || self.logEndOffset < 0) throw new Error('it cannot tell');
  return { epoch: epoch(leaderEpoch), endOffset: offset(Number(self.logEndOffset)) };
}
