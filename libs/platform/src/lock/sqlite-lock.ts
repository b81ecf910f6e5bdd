import { readFileSync, statSync } from 'node:fs';
import { type HeldLock, LockHeld } from './held-lock.js';

type Sqlite = typeof import('node:sqlite');

const SQLITE_BUSY = 5;
const SQLITE_LOCKED = 6;

/** Loads `node:sqlite` without its ExperimentalWarning. Returns undefined before Node 22.13. */
export function loadSqlite(): Sqlite | undefined {
  // Inside Jest the global `process` is a copy, and Node warns through the original.
  const original = process.getBuiltinModule('node:process');
  const emitWarning: unknown = Reflect.get(original, 'emitWarning');
  original.emitWarning = () => {};
  try {
    return process.getBuiltinModule('node:sqlite');
  } finally {
    Reflect.set(original, 'emitWarning', emitWarning);
  }
}

/**
 * Locks `file` with an exclusive SQLite transaction, which is a POSIX record lock (LockFileEx on Windows). Other
 * containers on the same volume see it. The file stays empty.
 *
 * Nothing else in this process may open the file: closing any descriptor of a file drops the process's record locks.
 */
export function sqliteLock({ DatabaseSync }: Sqlite, file: string): HeldLock {
  const database = new DatabaseSync(file, { timeout: 0 });
  try {
    database.exec('PRAGMA journal_mode=MEMORY; PRAGMA locking_mode=EXCLUSIVE; BEGIN EXCLUSIVE');
  } catch (error) {
    database.close();
    throw isBusy(error) ? new LockHeld(file) : error;
  }
  return { release: async () => database.close() };
}

/** Whether Linux lists a record lock on `file`. A Node without SQLite cannot take that lock, but can respect it. */
export function hasRecordLock(file: string): boolean {
  let locks: string;
  try {
    locks = readFileSync('/proc/locks', 'latin1');
  } catch {
    return false; // Not Linux, or /proc is not mounted.
  }
  const { dev, ino } = statSync(file, { bigint: true });
  const major = (dev >> 8n) & 0xfffn;
  const minor = (dev & 0xffn) | ((dev >> 12n) & 0xfff00n);
  const hex = (value: bigint): string => value.toString(16).padStart(2, '0');
  return new RegExp(`^\\d+: POSIX .* ${hex(major)}:${hex(minor)}:${ino} `, 'm').test(locks);
}

function isBusy(reason: unknown): boolean {
  const code: unknown = typeof reason === 'object' && reason !== null ? Reflect.get(reason, 'errcode') : undefined;
  return code === SQLITE_BUSY || code === SQLITE_LOCKED;
}
