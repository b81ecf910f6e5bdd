import { closeSync, constants, openSync } from 'node:fs';
import { systemCode } from '@trunkline/kernel';
import { type HeldLock, LockHeld } from './held-lock.js';

/** Whether open(2) has `O_EXLOCK`. */
export const HAS_FLOCK_ON_OPEN: boolean = ['darwin', 'freebsd', 'netbsd', 'openbsd'].includes(process.platform);

/** Has this value on macOS and every BSD. Node does not export it, but passes it on. */
const O_EXLOCK = 0x20;
const OPEN_OR_CREATE = constants.O_RDWR | constants.O_CREAT;
const FILE_MODE = 0o666;

/** Takes an exclusive flock on `file` while opening it. */
export function flockOnOpen(file: string): HeldLock {
  try {
    return heldUntilClosed(openSync(file, OPEN_OR_CREATE | O_EXLOCK | constants.O_NONBLOCK, FILE_MODE));
  } catch (error) {
    throw systemCode(error) === 'EAGAIN' ? new LockHeld(file) : error;
  }
}

/**
 * Takes an exclusive flock on `file` with the `flock` command of util-linux or BusyBox. The command locks a descriptor
 * that it inherits and exits; the lock belongs to the open file, which this process keeps.
 *
 * Resolves to undefined if the command is not installed or the file system does not support flock.
 */
export async function flockWithCommand(file: string): Promise<HeldLock | undefined> {
  const descriptor = openSync(file, OPEN_OR_CREATE, FILE_MODE);
  const outcome = await runFlock(descriptor).catch(() => 'unavailable' as const);
  if (outcome === 'locked') return heldUntilClosed(descriptor);
  closeSync(descriptor);
  if (outcome === 'busy') throw new LockHeld(file);
  return undefined;
}

function runFlock(descriptor: number): Promise<'locked' | 'busy' | 'unavailable'> {
  return new Promise((resolve, reject) => {
    const { spawn } = process.getBuiltinModule('node:child_process'); // Most starts do not need this module.
    const child = spawn('flock', ['-x', '-n', '3'], { stdio: ['ignore', 'ignore', 'pipe', descriptor] });
    // BusyBox exits with 1 for every failure, but is silent only when the lock is taken.
    let printedError = false;
    child.on('error', reject);
    child.stderr?.on('data', () => (printedError = true));
    child.on('close', (status) => {
      if (status === 0) resolve('locked');
      else resolve(status === 1 && !printedError ? 'busy' : 'unavailable');
    });
  });
}

function heldUntilClosed(descriptor: number): HeldLock {
  return { release: async () => closeSync(descriptor) };
}
