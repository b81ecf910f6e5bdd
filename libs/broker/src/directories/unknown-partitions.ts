import type { Disk } from '@trunkline/kernel';
import { type LogIdentity, readOwnIdentity } from '@trunkline/log';
import type { MetadataManager } from '@trunkline/metadata';
import type { BrokerConfig } from '../config.js';
import { METADATA_DIR, metadataDirOf } from '../node/metadata-log-of.js';
import { StartFault } from '../start-fault.js';

const CONCURRENT_READS = 16;
const PATHS_SHOWN_MAX = 5;

export interface PartitionCheckOptions {
  readonly config: BrokerConfig;
  readonly disk: Disk;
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

/**
 * Rejects with a {@link StartFault} if a partition on disk was never created according to the metadata. A partition is
 * committed to the metadata before its directory is created, so the metadata was lost or replaced by an older copy, and
 * the partition would be taken for a deleted one. The metadata must be up to date, and no log may be open yet.
 */
export async function requireKnownPartitions(options: PartitionCheckOptions, metadata: MetadataManager): Promise<void> {
  await rejectPartitions(options, ({ topicId, partition }) => {
    const topic = metadata.image.topics.byId(topicId);
    return topic === undefined ? metadata.wasNeverCreated(topicId) : partition >= topic.partitions.length;
  });
}

async function rejectPartitions(
  { config, disk }: PartitionCheckOptions,
  isUnknown: (identity: LogIdentity) => boolean,
): Promise<void> {
  const paths: string[] = [];
  for (const dir of config.logDirs) {
    // What cannot be read is reported when its log is opened, and is never removed.
    const names = await disk.list(dir).catch((): readonly string[] => []);
    for (let at = 0; at < names.length; at += CONCURRENT_READS) {
      const reads = names.slice(at, at + CONCURRENT_READS).map(async (name) => {
        const identity = await readOwnIdentity(disk, dir, name).catch(() => undefined);
        if (identity !== undefined && isUnknown(identity)) paths.push(`${dir}/${name}`);
      });
      await Promise.all(reads);
    }
  }
  if (paths.length === 0) return;
  const count = paths.length === 1 ? '1 partition' : `${paths.length} partitions`;
  const shown = paths.toSorted().slice(0, PATHS_SHOWN_MAX).join(', ') + (paths.length > PATHS_SHOWN_MAX ? ', ...' : '');
  throw new StartFault(
    `the metadata in ${metadataDirOf(config)} has no record of ${count} on disk (${shown}): it is missing, or older ` +
      'than the data. Restore the current metadata, or move these directories out of the data directory to start ' +
      'without them. Nothing was deleted',
  );
}
