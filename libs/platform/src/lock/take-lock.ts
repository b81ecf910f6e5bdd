import { accessSync, constants, existsSync, realpathSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { systemCode } from '@trunkline/kernel';
import { flockOnOpen, HAS_FLOCK_ON_OPEN } from './flock.js';
import { type HeldLock, LockHeld } from './held-lock.js';
import { HAS_SOCKET_NAMESPACE, socketLock } from './socket-lock.js';
import { sqliteLock } from './sqlite-lock.js';

/**
 * Takes an exclusive lock on the file `path`, creating the file if it is missing. Rejects with {@link LockHeld} if the
 * lock is taken.
 *
 * Node has no file locking API, and no substitute works on every system and across containers, so two are combined.
 * The kernel releases each of them when the process exits. All processes take them in the same order, so exactly one of
 * several concurrent attempts succeeds.
 */
export async function takeLock(path: string): Promise<HeldLock> {
  const file = join(realpathSync(dirname(path)), basename(path));
  createIfMissing(file);
  const held: HeldLock[] = [];
  const release = async (): Promise<void> => {
    for (const lock of held.splice(0).toReversed()) await lock.release();
  };
  try {
    try {
      held.push(await portableLock(file));
    } catch (error) {
      // Where a sandbox forbids sockets, or the file system has no flock, SQLite's lock is enough to run.
      if (error instanceof LockHeld) throw error;
    }
    held.push(sqliteLock(file));
  } catch (error) {
    await release();
    throw error instanceof LockHeld ? new LockHeld(path) : error;
  }
  return { release };
}

/**
 * The path of the file that `flock` locks. It is not `file` itself, because closing any descriptor of `file` would drop
 * the record lock that SQLite holds on it.
 */
export function flockFileOf(file: string): string {
  return `${file}.flock`;
}

/** A lock that survives when other code in this process opens and closes the file, unlike SQLite's. */
async function portableLock(file: string): Promise<HeldLock> {
  if (HAS_SOCKET_NAMESPACE) return socketLock(file);
  if (HAS_FLOCK_ON_OPEN) return flockOnOpen(flockFileOf(file));
  throw new Error(`file locks are not supported on ${process.platform}`);
}

/** Fails with the file system's own error (EACCES, EROFS, ENOSPC), which says more than SQLite's. */
function createIfMissing(file: string): void {
  if (existsSync(file)) return accessSync(file, constants.R_OK);
  try {
    writeFileSync(file, '', { flag: 'wx' });
  } catch (error) {
    if (systemCode(error) !== 'EEXIST') throw error;
  }
}
