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
    const descriptor = openSync(file, OPEN_OR_CREATE | O_EXLOCK | constants.O_NONBLOCK, FILE_MODE);
    return { release: async () => closeSync(descriptor) };
  } catch (error) {
    throw systemCode(error) === 'EAGAIN' ? new LockHeld(file) : error;
  }
}
