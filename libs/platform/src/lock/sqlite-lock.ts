import { type HeldLock, LockHeld } from './held-lock.js';

const SQLITE_BUSY = 5;
const SQLITE_LOCKED = 6;

/**
 * Locks `file` with an exclusive SQLite transaction, which is a POSIX record lock (LockFileEx on Windows). Other
 * containers on the same volume see it. The file stays empty.
 *
 * Nothing else in this process may open the file: closing any descriptor of a file drops the process's record locks.
 */
export function sqliteLock(file: string): HeldLock {
  const sqlite = process.getBuiltinModule('node:sqlite'); // Most processes lock no directory.
  if (sqlite === undefined) throw new Error(`cannot lock ${file}: start Node without --no-experimental-sqlite`);
  const database = new sqlite.DatabaseSync(file, { timeout: 0 });
  try {
    database.exec('PRAGMA journal_mode=MEMORY; PRAGMA locking_mode=EXCLUSIVE; BEGIN EXCLUSIVE');
  } catch (error) {
    database.close();
    throw isBusy(error) ? new LockHeld(file) : error;
  }
  return { release: async () => database.close() };
}

function isBusy(reason: unknown): boolean {
  const code: unknown = typeof reason === 'object' && reason !== null ? Reflect.get(reason, 'errcode') : undefined;
  return code === SQLITE_BUSY || code === SQLITE_LOCKED;
}
