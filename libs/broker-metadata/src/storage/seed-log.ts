import { type Crc32c, type Disk, epoch } from '@trunkline/kernel';
import { replaceFile } from '@trunkline/broker-log';
import { INITIAL_HARD_STATE, type Voter } from '@trunkline/broker-raft';
import { emptyImage, stepImage } from '../image/image-loader.js';
import { quorumVersionValue, votersValue } from '../quorum/control-batches.js';
import { writeHardState } from '../quorum/hard-state-file.js';
import type { MetadataRecord } from '../records.js';
import { DiskMetadataLog, type DiskMetadataLogOptions } from './disk-metadata-log.js';
import { logName, prepareLogDirectory, removeCleanEnd, snapshotName } from './metadata-files.js';
import { encodeSnapshot, recordsOf } from './snapshot.js';

/** The state with which a metadata log starts. */
export interface LogSeed {
  readonly disk: Disk;
  readonly dir: string;
  readonly crc32c: Crc32c;
  readonly records: readonly MetadataRecord[];
  readonly endOffset: number;
  readonly timestampMs: number;
}

/** Creates the metadata log of a single node in a new directory. Durable when it resolves. */
export async function seedSingleNodeLog(seed: LogSeed): Promise<void> {
  const { disk, dir, crc32c, records, endOffset, timestampMs } = seed;
  await prepareLogDirectory(disk, dir);
  await replaceFile(disk, dir, snapshotName(endOffset), encodeSnapshot(records, timestampMs, crc32c));
  await replaceFile(disk, dir, logName(endOffset), new Uint8Array(0));
}

/**
 * Replaces a stopped replica's state, election state and voters. The seed must end after the log and have a later
 * epoch. The replica then discards its older files when it opens, as it does after it has fetched a snapshot.
 */
export async function replaceQuorumLog(seed: LogSeed, seedEpoch: number, voters: readonly Voter[]): Promise<void> {
  await writeElectionState(seed, seedEpoch);
  await writeQuorumSnapshot(seed, seedEpoch, voters);
}

/**
 * Turns the locked log of a stopped single node into that of a quorum, which elects `voter` after `startEpoch`.
 *
 * The atomic write of the election state comes last. Until then the directory is a valid log of a single node, so a crash
 * loses nothing and the conversion can be repeated.
 */
export async function convertToQuorum(
  options: DiskMetadataLogOptions,
  startEpoch: number,
  voter: Voter,
): Promise<void> {
  let image = emptyImage('');
  const log = new DiskMetadataLog(options);
  try {
    await log.open({
      restored: async (records, endOffset) => void ({ image } = stepImage(emptyImage(''), records, endOffset)),
      committed: async (records, endOffset) => void ({ image } = stepImage(image, records, endOffset)),
      roleChanged: () => {},
    });
    await log.writeSnapshot(recordsOf(image));
  } finally {
    await log.close();
  }
  const { disk, dir, crc32c, clock } = options;
  const seed = {
    disk,
    dir,
    crc32c,
    records: [...recordsOf(image)],
    endOffset: log.endOffset,
    timestampMs: clock.nowMs(),
  };
  await writeQuorumSnapshot(seed, 0, [voter]);
  await removeCleanEnd(disk, dir);
  await writeElectionState(seed, startEpoch);
}

async function writeQuorumSnapshot(seed: LogSeed, snapshotEpoch: number, voters: readonly Voter[]): Promise<void> {
  const { disk, dir, crc32c, records, endOffset, timestampMs } = seed;
  const snapshot = encodeSnapshot(records, timestampMs, crc32c, [
    { type: 'KRAFT_VERSION', value: quorumVersionValue() },
    { type: 'KRAFT_VOTERS', value: votersValue(voters) },
  ]);
  await replaceFile(disk, dir, snapshotName(endOffset, snapshotEpoch), snapshot);
}

async function writeElectionState({ disk, dir }: LogSeed, startEpoch: number): Promise<void> {
  const flags = { needsRepair: false, mayHaveForgotten: false };
  await writeHardState(disk, dir, { ...INITIAL_HARD_STATE, ...flags, epoch: epoch(startEpoch) });
}
