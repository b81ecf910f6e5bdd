import type { Disk, Uuid } from '@trunkline/kernel';
import { formatCheckpoint, parseCheckpoint, readWhole, replaceFile } from './checkpoint-file.js';

const UNSYNCED_FILE = '.unsynced';

/** Reads the ids of the topics that a crash may have left incomplete. An empty or unreadable file stands for all. */
export async function readUnsyncedMarker(disk: Disk, dir: string): Promise<readonly Uuid[] | 'all'> {
  const path = `${dir}/${UNSYNCED_FILE}`;
  try {
    if (!(await disk.list(dir)).includes(UNSYNCED_FILE)) return [];
    return parseCheckpoint(await readWhole(disk, path), path) as Uuid[];
  } catch {
    return 'all';
  }
}

/** Replaces the marker. Durable when it resolves. */
export async function writeUnsyncedMarker(disk: Disk, dir: string, topicIds: readonly Uuid[]): Promise<void> {
  if (topicIds.length > 0) return replaceFile(disk, dir, UNSYNCED_FILE, formatCheckpoint(topicIds));
  await disk.remove(`${dir}/${UNSYNCED_FILE}`);
  await disk.syncDir(dir);
}
