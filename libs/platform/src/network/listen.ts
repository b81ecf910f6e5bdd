import { lstat, unlink } from 'node:fs/promises';
import net from 'node:net';
import { type Address, type Listener, systemCode } from '@trunkline/kernel';

const BACKLOG = 1024;
/** The kernel responds for a blocked process, so this closes only the connections of hosts that have vanished. */
const KEEP_ALIVE = { keepAlive: true, keepAliveInitialDelay: 10_000 } as const;
const LOOPBACK_TRIES = 16;

type AcceptSocket = (socket: net.Socket) => void;

/** Listens on an address. With `paused`, accepted sockets do not read yet. */
export async function listenForSockets(address: Address, accept: AcceptSocket, paused = false): Promise<Listener> {
  if ('path' in address) {
    await removeStaleSocket(address.path);
    return listenOn(address, accept, paused);
  }
  if (address.host === '') return listenOnAll(address.port, accept, paused);
  if (address.host !== 'localhost') return listenOn(address, accept, paused);
  return listenOnLoopback(address.port, accept, paused);
}

function listenOn(address: Address, accept: AcceptSocket, paused: boolean): Promise<Listener> {
  return new Promise((resolve, reject) => {
    const server = net.createServer({ ...KEEP_ALIVE, noDelay: true, pauseOnConnect: paused }, accept);
    server.once('error', reject);
    server.listen({ ...address, backlog: BACKLOG }, () => {
      server.off('error', reject);
      server.on('error', () => {}); // A failed accept (EMFILE) affects that connection, not the listener.
      const bound = server.address();
      const boundAddress: Address =
        typeof bound === 'string' || bound === null || 'path' in address
          ? address
          : { host: address.host, port: bound.port };
      resolve({
        address: boundAddress,
        close: async () => void server.close(), // Accepted links stay open until their owner closes them.
      });
    });
  });
}

async function listenOnLoopback(port: number, accept: AcceptSocket, paused: boolean): Promise<Listener> {
  for (let tried = 1; ; tried++) {
    const ipv4 = await listenOn({ host: '127.0.0.1', port }, accept, paused);
    const chosen = 'port' in ipv4.address ? ipv4.address.port : port;
    try {
      const ipv6 = await listenOn({ host: '::1', port: chosen }, accept, paused);
      return {
        address: { host: 'localhost', port: chosen },
        close: async () => void (await Promise.all([ipv4.close(), ipv6.close()])),
      };
    } catch (error) {
      const code = systemCode(error);
      if (code === 'EADDRNOTAVAIL' || code === 'EAFNOSUPPORT')
        return { ...ipv4, address: { host: 'localhost', port: chosen } };
      await ipv4.close();
      if (port !== 0 || code !== 'EADDRINUSE' || tried === LOOPBACK_TRIES) throw error;
    }
  }
}

/** An empty host means every interface, with both IPv4 and IPv6 where available. */
async function listenOnAll(port: number, accept: AcceptSocket, paused: boolean): Promise<Listener> {
  try {
    return await listenOn({ host: '::', port }, accept, paused);
  } catch (error) {
    const code = systemCode(error);
    if (code !== 'EADDRNOTAVAIL' && code !== 'EAFNOSUPPORT') throw error;
    return listenOn({ host: '0.0.0.0', port }, accept, paused);
  }
}

/** Removes a Unix socket file that a killed process left behind, unless something still accepts connections on it. */
async function removeStaleSocket(path: string): Promise<void> {
  const stats = await lstat(path).catch(() => undefined);
  if (stats === undefined || !stats.isSocket()) return;
  const inUse = await new Promise<boolean>((resolve) => {
    const probe = net.connect({ path });
    probe.once('connect', () => resolve((probe.destroy(), true)));
    probe.once('error', (error) => resolve(systemCode(error) !== 'ECONNREFUSED'));
  });
  if (!inUse) await unlink(path).catch(() => {});
}

/** The peer's `host:port`, or `unix`. */
export function remoteOf(socket: net.Socket): string {
  const host = socket.remoteAddress;
  if (host === undefined) return 'unix';
  return `${host.startsWith('::ffff:') ? host.slice('::ffff:'.length) : host}:${socket.remotePort ?? 0}`;
}
