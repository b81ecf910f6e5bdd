import { ApiError, asError, type Disk, type Logger, type Random, systemCode, type Uuid } from '@trunkline/kernel';
import { type MetaProperties, metaProperties } from '@trunkline/broker-metadata';
import type { BrokerConfig } from '../config/broker-config.js';
import { METADATA_DIR } from './metadata-directory.js';
import type { CloseStack } from '../core/close-stack.js';
import { directoryError, StartFault } from '../core/start-fault.js';
import { type FoundDirectory, isUnusableAtStart } from './log-directory.js';

export const LOCK_NAME = '.lock';

/** Creates a directory if it is missing, and locks it against other processes until shutdown. */
export async function lockDirectory(disk: Disk, path: string, closeStack: CloseStack): Promise<void> {
  await disk.makeDir(path);
  const lock = await disk.lock(`${path}/${LOCK_NAME}`);
  closeStack.add(() => lock.release());
}

export interface OpenDirectoriesOptions {
  readonly config: BrokerConfig;
  readonly disk: Disk;
  readonly random: Random;
  readonly logger: Logger;
  /** The identity in the metadata directory, which is already locked. */
  readonly identity: MetaProperties;
  readonly closeStack: CloseStack;
}

/**
 * Locks the directories of `log.dirs`, checks their identity, and formats blank ones for this node. A directory whose
 * disk is unusable is offline. Rejects with a {@link StartFault} if a directory is locked by another process, belongs
 * to another node or cluster, is a copy of another directory, or holds a second metadata log.
 */
export async function openDirectories(options: OpenDirectoriesOptions): Promise<readonly FoundDirectory[]> {
  const { config, identity, logger } = options;
  const found: FoundDirectory[] = [];
  const pathOf = new Map<Uuid, string>([[identity.directoryId, config.dataDir]]);
  for (const path of config.logDirs) {
    if (path === config.dataDir) {
      found.push({ path, id: identity.directoryId });
      continue;
    }
    const id = await openOne(options, path).catch((reason: unknown) => {
      if (reason instanceof StartFault) throw reason;
      if (!isUnusableAtStart(reason)) throw directoryError(path, reason);
      logger.error(`the data directory ${path} is offline: ${asError(reason).message}`, { code: systemCode(reason) });
      return undefined;
    });
    const duplicate = id && pathOf.get(id);
    if (duplicate !== undefined) throw copiedDirectoryError(path, duplicate, id);
    if (id !== undefined) pathOf.set(id, path);
    found.push({ path, id });
  }
  return found;
}

/** Whether the file system of any usable data directory ignores case, as is the default on macOS and Windows. */
export async function ignoresCase(disk: Disk, directories: readonly FoundDirectory[]): Promise<boolean> {
  for (const { path, id } of directories) {
    if (id === undefined) continue;
    // Every such directory has a file meta.properties: ENOTDIR means that it was found under the other spelling.
    if ((await disk.list(`${path}/META.PROPERTIES`).catch(systemCode)) === 'ENOTDIR') return true;
  }
  return false;
}

async function openOne({ config, disk, random, identity, closeStack }: OpenDirectoriesOptions, path: string) {
  await lockDirectory(disk, path, closeStack);
  if ((await disk.list(path)).includes(METADATA_DIR)) {
    const why = `it holds a metadata log, and this node keeps its own in ${config.dataDir}`;
    throw directoryError(
      path,
      new ApiError('KAFKA_STORAGE_ERROR', `${why}; list it first in log.dirs, or set it as metadata.log.dir`),
    );
  }
  const { directoryId } = await metaProperties(disk, path, identity.nodeId, random, identity.clusterId);
  return directoryId;
}

function copiedDirectoryError(path: string, duplicate: string, id: Uuid | undefined): StartFault {
  const why = `${path} and ${duplicate} both say directory.id=${id}: one is a copy of the other`;
  return new StartFault(`the data directories ${why}; remove one of them from log.dirs`);
}
