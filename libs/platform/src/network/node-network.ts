import net from 'node:net';
import type { Address, ConnectOptions, Link, Listener, Network } from '@trunkline/kernel';
import { listenForSockets, remoteOf } from './listen.js';
import { NodeLink } from './node-link.js';
import { type CreateView, SharedSlab, Slab, bufferView, plainView } from './slab.js';
import { adopt, receivesIntoSlabs } from './slab-receive.js';

export interface NodeNetworkOptions {
  /** `data` uses plain `data` events instead of slabs, and skips the self-test. Default: `slab`. */
  readonly receive?: 'slab' | 'data';
  /** Outgoing connections send TCP keep-alive probes after being silent for this long. Default: no probes. */
  readonly keepAliveMs?: number | undefined;
  /**
   * Passes slabs on as plain `Uint8Array`s. Code that sees both types of bytes is slower, and V8 discards its optimized
   * version when the second type first arrives. Default: `Buffer`s, on which users of a client may rely.
   */
  readonly plainBytes?: boolean;
}

/** TCP and Unix sockets. `localhost` listens on 127.0.0.1 and, where the machine has it, on ::1. */
export class NodeNetwork implements Network {
  readonly #receive: 'slab' | 'data';
  readonly #keepAliveMs: number | undefined;
  readonly #viewOf: CreateView;

  constructor(options: NodeNetworkOptions = {}) {
    this.#receive = options.receive ?? 'slab';
    this.#keepAliveMs = options.keepAliveMs;
    this.#viewOf = options.plainBytes === true ? plainView : bufferView;
  }

  async listen(address: Address, accept: (link: Link) => void): Promise<Listener> {
    const slabs = this.#receive === 'slab' && (await receivesIntoSlabs());
    return listenForSockets(
      address,
      (socket) => acceptSocket(socket, slabs ? new Slab(this.#viewOf) : undefined, accept),
      slabs,
    );
  }

  connect(address: Address, timeoutMs: number, { borrows = false, room }: ConnectOptions = {}): Promise<Link> {
    return new Promise((resolve, reject) => {
      const slab = borrows ? new SharedSlab(room) : new Slab(this.#viewOf);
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
        if (this.#keepAliveMs !== undefined) socket.setKeepAlive(true, this.#keepAliveMs);
        // Reading must not start until the caller has handled this promise and opened the link.
        socket.pause();
        link = new NodeLink(socket, remoteOf(socket));
        resolve(link);
        setImmediate(() => socket.resume());
      });
    });
  }
}

function acceptSocket(accepted: net.Socket, slab: Slab | undefined, accept: (link: Link) => void): void {
  const remote = remoteOf(accepted);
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
    socket.on('data', (bytes: Buffer) => opened.received(bytes));
    socket.resume();
  } else socket.read(0);
}

function timedOut(address: Address, timeoutMs: number): Error {
  const where = 'path' in address ? address.path : `${address.host}:${address.port}`;
  return Object.assign(new Error(`connection to ${where} timed out after ${timeoutMs} ms`), { code: 'ETIMEDOUT' });
}
