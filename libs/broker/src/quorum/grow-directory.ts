import { type Clock, type Crc32c, type Disk, type Logger, systemCode } from '@trunkline/kernel';
import { type MetaProperties, checkMetadataLog, convertToQuorum, readMetaProperties } from '@trunkline/broker-metadata';
import { LOCK_NAME } from '../directories/open-directories.js';
import { METADATA_DIR, QUORUM_STATE } from '../directories/metadata-directory.js';
import { EPOCH_GAP } from './history-gaps.js';
import { StartFault, directoryError } from '../core/start-fault.js';

export interface GrowDirectoryOptions {
  /** The data directory that holds the metadata. */
  readonly dataDir: string;
  readonly dryRun: boolean;
  /** Called with each step as it starts. */
  readonly onProgress: (step: string) => void;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly crc32c: Crc32c;
  readonly logger: Logger;
}

export interface GrownDirectory extends MetaProperties {
  /** False if the directory belonged to a cluster already. */
  readonly wasSingle: boolean;
}

/**
 * Makes a stopped single node the only voter of a cluster that other nodes can join. Partition logs are not touched.
 * Rejects with a {@link StartFault} if the directory is in use, damaged or not a broker's.
 */
export async function growDirectory(options: GrowDirectoryOptions): Promise<GrownDirectory> {
  const { dataDir, disk, crc32c, onProgress } = options;
  const dir = `${dataDir}/${METADATA_DIR}`;
  const names = await disk.list(dataDir).catch((reason: unknown): readonly string[] => {
    if (systemCode(reason) === 'ENOENT') return [];
    throw directoryError(dataDir, reason);
  });
  const identity = names.includes(METADATA_DIR) ? await readMetaProperties(disk, dataDir) : undefined;
  if (identity === undefined) {
    throw new StartFault(`${dataDir} holds no broker's metadata; name the directory that contains ${METADATA_DIR}`);
  }
  const lock = await disk.lock(`${dataDir}/${LOCK_NAME}`).catch((cause: unknown) => {
    if (systemCode(cause) !== 'ELOCKED') throw directoryError(dataDir, cause);
    throw new StartFault(`cannot lock ${dataDir}; stop the broker or application that uses it`, { cause });
  });
  try {
    if ((await disk.list(dir)).includes(QUORUM_STATE)) return { ...identity, wasSingle: false };
    onProgress('checking the metadata log');
    const damage = (await checkMetadataLog(disk, dir, crc32c)).findings.find(({ severity }) => severity === 'error');
    if (damage !== undefined) throw new StartFault(`${damage.message}; nothing was changed`);
    // The node adds its address to the voter set when it is elected.
    const voter = { id: identity.nodeId, directoryId: identity.directoryId, endpoints: [] };
    if (!options.dryRun) {
      onProgress('converting the metadata log');
      await convertToQuorum({ ...options, dir }, EPOCH_GAP, voter); // The gap identifies a rival quorum's epochs.
    }
    return { ...identity, wasSingle: true };
  } finally {
    await lock.release();
  }
}
