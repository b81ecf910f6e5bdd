import { type Disk, systemCode } from '@trunkline/kernel';
import { replaceFile } from './checkpoint-file.js';
import { FUTURE_FILE, REPLACED_FILE } from './log-files.js';

/**
 * The state of a log directory while its replica moves to another data directory (KIP-113).
 *
 * - `whole`: the current replica.
 * - `future`: a copy in progress.
 * - `replaced`: the old replica. The copy has taken over, or will at the next start.
 *
 * The `replaced` marker is the commit point: once it is on disk, the copy is complete.
 */
export type ReplicaMark = 'whole' | 'future' | 'replaced';

const FILES = { future: FUTURE_FILE, replaced: REPLACED_FILE } as const;

/** Derives the state of a log directory from its file names. */
export function markIn(names: readonly string[]): ReplicaMark {
  if (names.includes(REPLACED_FILE)) return 'replaced';
  return names.includes(FUTURE_FILE) ? 'future' : 'whole';
}

/** Writes a marker file. Durable when it resolves. */
export async function writeMark(disk: Disk, dir: string, mark: keyof typeof FILES): Promise<void> {
  await replaceFile(disk, dir, FILES[mark], new Uint8Array(0));
}

/** Removes a marker file if it exists. Durable when it resolves. */
export async function removeMark(disk: Disk, dir: string, mark: keyof typeof FILES): Promise<void> {
  await disk.remove(`${dir}/${FILES[mark]}`);
  await disk.syncDir(dir);
}

/** Whether `path` exists. It lists the path itself, because the parent may hold thousands of partitions. */
export async function pathExists(disk: Disk, path: string): Promise<boolean> {
  return disk.list(path).then(
    () => true,
    (reason: unknown) => systemCode(reason) !== 'ENOENT',
  );
}

/** Lists a directory. Returns an empty list if it is missing. */
export async function listIfExists(disk: Disk, dir: string): Promise<readonly string[]> {
  return disk.list(dir).catch((reason: unknown): readonly string[] => {
    if (systemCode(reason) === 'ENOENT') return [];
    throw reason;
  });
}
