import { createHash } from 'node:crypto';
import { closeSync, fstatSync, openSync, realpathSync } from 'node:fs';
import { createServer } from 'node:net';
import { basename, dirname } from 'node:path';
import { systemCode } from '@trunkline/kernel';
import { type HeldLock, LockHeld } from './held-lock.js';

/** Whether a local socket can have a name that is not a file: an abstract socket on Linux, a named pipe on Windows. */
export const HAS_SOCKET_NAMESPACE: boolean = ['linux', 'android', 'win32'].includes(process.platform);

/** The full length of an abstract socket's name. Every release must use the same name to exclude the others. */
const ABSTRACT_NAME_BYTES = 108;

/**
 * Locks `file` by listening on a socket named after it. The kernel gives a name to one listener at a time, and nothing
 * is left on disk. On Linux the name is visible only within one network namespace.
 */
export async function socketLock(file: string): Promise<HeldLock> {
  if (process.platform === 'win32') {
    return listen(`\\\\.\\pipe\\${socketName(realpathSync.native(file).toLowerCase())}`, file);
  }
  // The inode identifies the directory through any mount. Keeping it open stops a new directory from reusing the number.
  const directory = openSync(dirname(file), 'r');
  try {
    const { dev, ino } = fstatSync(directory, { bigint: true });
    const name = `\0${socketName(`${dev}:${ino}:${basename(file)}`)}`.padEnd(ABSTRACT_NAME_BYTES, '-');
    const socket = await listen(name, file);
    return { release: () => socket.release().finally(() => closeSync(directory)) };
  } catch (error) {
    closeSync(directory);
    throw error;
  }
}

function socketName(identity: string): string {
  return `trunkline-lock-${createHash('sha256').update(identity).digest('hex')}`;
}

function listen(name: string, file: string): Promise<HeldLock> {
  return new Promise((resolve, reject) => {
    const server = createServer((connection) => connection.destroy()).unref();
    server.on('error', (error) => reject(systemCode(error) === 'EADDRINUSE' ? new LockHeld(file) : error));
    // Without `exclusive`, the workers of `node:cluster` would share one listener, and each would hold the lock.
    server.listen({ path: name, exclusive: true }, () =>
      resolve({ release: () => new Promise((closed) => server.close(() => closed())) }),
    );
  });
}
