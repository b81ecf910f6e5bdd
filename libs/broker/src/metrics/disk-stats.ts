import type { HangDetectingDisk, SyncStats } from '../directories/hang-detecting-disk.js';
import type { LogDirectories } from '../directories/log-directories.js';
import { isOnline, type LogDirectory } from '../directories/log-directory.js';

export interface DiskStatsDependencies {
  readonly directories: LogDirectories;
  readonly device?: Pick<HangDetectingDisk, 'stats'> | undefined;
}

interface DirectoryStats {
  readonly path: string;
  /** The sizes are then 0. */
  readonly isOffline: boolean;
  /** Whether producers are rejected. */
  readonly isFull: boolean;
  readonly freeBytes: number;
  readonly totalBytes: number;
  /** The segments of the logs that are open. */
  readonly logBytes: number;
}

/** The space of a node's data directories, and the duration of its syncs. */
export interface DiskStats extends SyncStats {
  readonly directories: readonly DirectoryStats[];
}

const NO_SYNCS: SyncStats = { syncCount: 0, syncMs: 0, recentSyncMs: 0, pendingMs: 0 };

/** Uses no disk, so that it also describes one that has stalled. */
export function diskStats({ directories, device }: DiskStatsDependencies): DiskStats {
  return { ...(device?.stats ?? NO_SYNCS), directories: directories.all.map(directoryStats) };
}

function directoryStats(directory: LogDirectory): DirectoryStats {
  const { path } = directory;
  if (!isOnline(directory)) return { path, isOffline: true, isFull: false, freeBytes: 0, totalBytes: 0, logBytes: 0 };
  const { isFull, freeBytes, totalBytes } = directory.logs.knownSpace;
  let logBytes = 0;
  for (const { sizeBytes } of directory.logs.logs()) logBytes += sizeBytes;
  return { path, isOffline: false, isFull, freeBytes: Math.max(0, freeBytes), totalBytes, logBytes };
}
