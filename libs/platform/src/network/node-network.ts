import { lstat, unlink } from 'node:fs/promises';
import net from 'node:net';
import {
  type Address,
  type ConnectOptions,
  type Link,
  type Listener,
  type Network,
  systemCode,
} from '@trunkline/kernel';
import { NodeLink } from './node-link.js';
import { SharedSlab, Slab } from './slab.js';
import { adopt, receivesIntoSlabs } from './slab-receive.js';

const BACKLOG = 1024;
const LOOPBACK_TRIES = 16;

export interface NodeNetworkOptions {
  /** `data` uses plain `data` events instead of slabs, and skips the self-test. Default: `slab`. */
  readonly receive?: 'slab' | 'data';
}

/** TCP and Unix sockets. `localhost` listens on 127.0.0.1 and, where the machine has it, on ::1. */
export class NodeNetwork implements Network {
  readonly #receive: 'slab' | 'data';

  constructor(options: NodeNetworkOptions = {}) {
    this.#receive = options.receive ?? 'slab';
  }

  async listen(address: Address, accept: (link: Link) => void): Promise<Listener> {
    const slabs = this.#receive === 'slab' && (await receivesIntoSlabs());
    if ('path' in address) {
      await removeStaleSocket(address.path);
      return listenOn(address, slabs, accept);
    }
    if (address.host === '') return listenOnAll(address.port, slabs, accept);
    if (address.host !== 'localhost') return listenOn(address, slabs, accept);
    return listenOnLoopback(address.port, slabs, accept);
  }

  connect(address: Address, timeoutMs: number, { borrows = false, room }: ConnectOptions = {}): Promise<Link> {
    return new Promise((resolve, reject) => {
      const slab = borrows ? new SharedSlab(room) : new Slab();
      let link: NodeLink | undefined;
      const socket = net.connect({
        ...address,
        noDelay: true,
        onread: {
          buffer: () => slab.nextBuffer(),
          callback: (count) => {
            link?.received(slab.take(count));
            return true;
          },
        },
      });
      const timer = setTimeout(() => socket.destroy(timedOut(address, timeoutMs)), timeoutMs).unref();
      const failed = (error: Error): void => {
        clearTimeout(timer);
        reject(error);
      };
      socket.once('error', failed);
      socket.once('connect', () => {
        clearTimeout(timer);
        socket.off('error', failed);
        // Reading must not start until the caller has handled this promise and opened the link.
        socket.pause();
        link = new NodeLink(socket, remoteOf(socket));
        resolve(link);
        setImmediate(() => socket.resume());
      });
    });
  }
}

function listenOn(address: Address, slabs: boolean, accept: (link: Link) => void): Promise<Listener> {
  return new Promise((resolve, reject) => {
    const server = net.createServer({ noDelay: true, pauseOnConnect: slabs }, (accepted) => {
      acceptSocket(accepted, slabs, accept);
    });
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

function acceptSocket(accepted: net.Socket, slabs: boolean, accept: (link: Link) => void): void {
  const remote = remoteOf(accepted);
  const slab = slabs ? new Slab() : undefined;
  let link: NodeLink | undefined;
  const adopted =
    slab === undefined
      ? undefined
      : adopt(accepted, {
          buffer: () => slab.nextBuffer(),
          callback: (count) => {
            link?.received(slab.take(count));
            return true;
          },
        });
  const socket = adopted ?? accepted;
  const opened = new NodeLink(socket, remote);
  link = opened;
  accept(opened);
  if (adopted === undefined) {
    socket.on('data', (bytes) => opened.received(bytes));
    socket.resume();
  } else socket.read(0);
}

async function listenOnLoopback(port: number, slabs: boolean, accept: (link: Link) => void): Promise<Listener> {
  for (let tried = 1; ; tried++) {
    const ipv4 = await listenOn({ host: '127.0.0.1', port }, slabs, accept);
    const chosen = 'port' in ipv4.address ? ipv4.address.port : port;
    try {
      const ipv6 = await listenOn({ host: '::1', port: chosen }, slabs, accept);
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
async function listenOnAll(port: number, slabs: boolean, accept: (link: Link) => void): Promise<Listener> {
  try {
    return await listenOn({ host: '::', port }, slabs, accept);
  } catch (error) {
    const code = systemCode(error);
    if (code !== 'EADDRNOTAVAIL' && code !== 'EAFNOSUPPORT') throw error;
    return listenOn({ host: '0.0.0.0', port }, slabs, accept);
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

function remoteOf(socket: net.Socket): string {
  const host = socket.remoteAddress;
  if (host === undefined) return 'unix';
  return `${host.startsWith('::ffff:') ? host.slice('::ffff:'.length) : host}:${socket.remotePort ?? 0}`;
}

function timedOut(address: Address, timeoutMs: number): Error {
  const where = 'path' in address ? address.path : `${address.host}:${address.port}`;
  return Object.assign(new Error(`connection to ${where} timed out after ${timeoutMs} ms`), { code: 'ETIMEDOUT' });
}
