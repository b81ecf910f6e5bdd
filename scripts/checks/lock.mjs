// The lock is a listening port. Unlike a file, it needs no permissions to be shared between users and checkouts, and the
// system releases it even if the process is killed.
import { once } from 'node:events';
import { createServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';

/** Below the ports that the tests and outgoing connections use. */
const DEFAULT_PORT = 11_947;
const RETRY_MS = 500;

/** Waits until no other runner is active on this machine, and holds the lock until the process exits. @returns {Promise<void>} */
export async function acquireLock() {
  const setting = process.env.TRUNKLINE_PARTS_PORT || DEFAULT_PORT;
  const port = Number(setting);
  if (!Number.isInteger(port) || port < 1 || port > 65_535)
    throw new Error(`TRUNKLINE_PARTS_PORT must be a port from 1 to 65535, got "${setting}"`);
  if (await tryListen(port)) return;
  console.log(`waiting for another run of parts; if a different program uses port ${port}, set TRUNKLINE_PARTS_PORT`);
  while (!(await tryListen(port))) await sleep(RETRY_MS);
}

/** @type {(port: number) => Promise<boolean>} */
async function tryListen(port) {
  const server = createServer((socket) => socket.destroy());
  try {
    await once(server.listen(port, '127.0.0.1'), 'listening');
  } catch (error) {
    if (error.code === 'EADDRINUSE') return false;
    throw error;
  }
  server.unref();
  return true;
}
