import { accessSync, constants, existsSync, realpathSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { asError, systemCode } from '@trunkline/kernel';
import { flockOnOpen, flockWithCommand, HAS_FLOCK_ON_OPEN } from './flock.js';
import { type HeldLock, LockHeld } from './held-lock.js';
import { HAS_SOCKET_NAMESPACE, socketLock } from './socket-lock.js';
import { hasRecordLock, loadSqlite, sqliteLock } from './sqlite-lock.js';

/**
 * Takes an exclusive lock on the file `path`, creating the file if it is missing. Rejects with {@link LockHeld} if the
 * lock is taken.
 *
 * Node has no file locking API, and no substitute works on every version and system, so several are combined. The
 * kernel releases each of them when the process exits. All processes take them in the same order, so exactly one of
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
    for await (const lock of locksOn(file)) held.push(lock);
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

async function* locksOn(file: string): AsyncGenerator<HeldLock> {
  const sqlite = loadSqlite();
  const flockFile = flockFileOf(file);

  try {
    yield await portableLock(file, flockFile);
  } catch (error) {
    // Where a sandbox forbids sockets, or the file system has no flock, SQLite's lock is enough to run.
    if (error instanceof LockHeld) throw error;
    if (sqlite === undefined) {
      const message = `cannot lock ${file}: ${asError(error).message}; Node 22.13 or newer has another way to lock it`;
      throw new Error(message, { cause: error });
    }
  }

  if (sqlite !== undefined) yield sqliteLock(sqlite, file);
  else if (hasRecordLock(file)) throw new LockHeld(file);

  // A socket is not visible from another container, but a flock is. It costs a child process, so a Node that has
  // SQLite takes it only in a directory that a Node without SQLite has used.
  if (process.platform === 'linux' && (sqlite === undefined || existsSync(flockFile))) {
    const lock = await flockWithCommand(flockFile);
    if (lock !== undefined) yield lock;
  }
}

/** The lock that every supported Node version can take. */
async function portableLock(file: string, flockFile: string): Promise<HeldLock> {
  if (HAS_SOCKET_NAMESPACE) return socketLock(file);
  if (HAS_FLOCK_ON_OPEN) return flockOnOpen(flockFile);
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
