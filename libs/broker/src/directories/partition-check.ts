import type { Disk } from '@trunkline/kernel';
import { type LogIdentity, readOwnIdentity } from '@trunkline/broker-log';
import type { MetadataImage, MetadataManager } from '@trunkline/broker-metadata';
import type { BrokerConfig } from '../config/broker-config.js';
import { METADATA_DIR, metadataDirOf } from './metadata-directory.js';
import { abridged, counted } from '../core/partition-names.js';
import { StartFault } from '../core/start-fault.js';

const CONCURRENT_READS = 16;

export interface PartitionCheckOptions {
  readonly config: BrokerConfig;
  readonly disk: Disk;
}

/** A replica of this node whose directory is missing or empty. */
export interface MissingDirectory {
  readonly identity: LogIdentity;
  /** Whether the metadata expects the replica to have every committed record. */
  readonly isCountedOn: boolean;
}

/**
 * Rejects with a {@link StartFault} if a single node has partitions on disk and no metadata directory. Runs before the
 * metadata log is opened, so that no empty one is created where the operator has to restore it.
 */
export async function requireMetadataDirectory(options: PartitionCheckOptions): Promise<void> {
  const { config, disk } = options;
  if (!config.cluster.isAlone || (await disk.list(config.dataDir)).includes(METADATA_DIR)) return;
  await rejectPartitions(options, () => true);
}

/** Compares the partition directories with the metadata, which must be up to date. No log may be open yet. */
export async function checkPartitions(
  options: PartitionCheckOptions,
  metadata: MetadataManager,
): Promise<readonly MissingDirectory[]> {
  const unidentified = await requireKnownPartitions(options, metadata);
  return await findMissingDirectories(options, metadata.image, unidentified);
}

/**
 * Rejects with a {@link StartFault} if a partition on disk was never created according to the metadata. A partition is
 * committed to the metadata before its directory is created, so the metadata was lost or replaced by an older copy, and
 * the partition would be taken for a deleted one.
 */
async function requireKnownPartitions(
  options: PartitionCheckOptions,
  metadata: MetadataManager,
): Promise<ReadonlySet<string>> {
  return await rejectPartitions(options, ({ topicId, partition }) => {
    const topic = metadata.image.topics.byId(topicId);
    return topic === undefined ? metadata.wasNeverCreated(topicId) : partition >= topic.partitions.length;
  });
}

async function findMissingDirectories(
  options: PartitionCheckOptions,
  image: MetadataImage,
  unidentified: ReadonlySet<string>,
): Promise<readonly MissingDirectory[]> {
  const { config, disk } = options;
  const listings = await Promise.all(config.logDirs.map((dir) => disk.list(dir).catch(() => undefined)));
  if (listings.includes(undefined)) return []; // They may be in the offline directory, which is reported by itself.
  const present = new Set<string>();
  for (const [at, dir] of config.logDirs.entries()) {
    for (const name of listings[at]!) {
      const path = `${dir}/${name}`;
      const isEmpty = unidentified.has(path) && (await disk.list(path).catch(() => undefined))?.length === 0;
      if (!isEmpty) present.add(name.toLowerCase());
    }
  }
  const missing: MissingDirectory[] = [];
  for (const { name: topic, id: topicId, partitions } of image.topics) {
    for (const { index, replicas, isr, elr, lastKnownElr } of partitions) {
      if (!replicas.includes(config.nodeId) || present.has(`${topic}-${index}`.toLowerCase())) continue;
      const isCountedOn = [isr, elr, lastKnownElr].some((ids) => ids.includes(config.nodeId));
      missing.push({ identity: { topic, topicId, partition: index }, isCountedOn });
    }
  }
  return missing;
}

/** Resolves with the paths that do not identify a partition. */
async function rejectPartitions(
  { config, disk }: PartitionCheckOptions,
  isUnknown: (identity: LogIdentity) => boolean,
): Promise<ReadonlySet<string>> {
  const paths: string[] = [];
  const unidentified = new Set<string>();
  for (const dir of config.logDirs) {
    // What cannot be read is reported when its log is opened, and is never removed.
    const names = await disk.list(dir).catch((): readonly string[] => []);
    for (let at = 0; at < names.length; at += CONCURRENT_READS) {
      const reads = names.slice(at, at + CONCURRENT_READS).map(async (name) => {
        const identity = await readOwnIdentity(disk, dir, name).catch(() => undefined);
        if (identity === undefined) unidentified.add(`${dir}/${name}`);
        else if (isUnknown(identity)) paths.push(`${dir}/${name}`);
      });
      await Promise.all(reads);
    }
  }
  if (paths.length === 0) return unidentified;
  throw new StartFault(
    `the metadata in ${metadataDirOf(config)} has no record of ${counted(paths)} on disk (${abridged(paths)}): it is missing, or older ` +
      'than the data. Restore the current metadata, or move these directories out of the data directory to start ' +
      'without them. Nothing was deleted',
  );
}
