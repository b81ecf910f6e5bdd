import { TrunklineError } from '@trunkline/bus';
import { asError } from '@trunkline/kernel';
import type { Cluster, Redis } from 'ioredis';
import { createClient } from './client.js';
import { asTrunklineError } from './errors.js';
import type { RedisSettings } from './options.js';
import type { Script } from './script.js';

/**
 * One connection (in a cluster: one to each node) that comes back by itself. A command is tried once: what was under way
 * when the connection went rejects, and whoever sent it knows whether it may be sent again.
 */
export class Connection {
  readonly client: Redis | Cluster;
  #trouble: string | undefined = 'is not connected yet';
  #isClosed = false;
  #isDemoted = false;

  constructor(
    private readonly settings: RedisSettings,
    name: string,
  ) {
    this.client = createClient(settings, `trunkline-${name}`);
    this.client.on('ready', () => {
      if (isReady(this.client)) this.#trouble = undefined;
    });
    this.client.on('error', (reason: unknown) => (this.#trouble = saidBy(reason)));
    this.client.on('close', () => (this.#trouble ??= 'the connection was closed'));
  }

  /** Why nothing can be asked now; undefined when it can. */
  get trouble(): string | undefined {
    return this.#trouble === undefined ? undefined : `Redis at ${this.settings.where}: ${this.#trouble}`;
  }

  /** Rejects when it is not there within the connect timeout; nothing is left behind then. */
  async open(): Promise<void> {
    const { clock, connectTimeoutMs } = this.settings;
    let expire: () => void = () => {};
    const expired = new Promise<void>((resolve) => (expire = resolve));
    const timer = clock.after(connectTimeoutMs, expire);
    try {
      await Promise.race([this.client.connect(), expired]);
    } catch (reason) {
      this.#trouble ??= saidBy(reason);
    } finally {
      timer.cancel();
    }
    if (isReady(this.client)) return;
    this.close();
    throw asTrunklineError(new Error(this.#trouble ?? `no answer within ${connectTimeoutMs} ms`), this.settings.where);
  }

  /** Calls `listener` whenever the connection is back after it has left a server that had become a replica. */
  onFailover(listener: () => void): void {
    this.client.on('ready', () => {
      if (this.#isDemoted) listener();
      this.#isDemoted = false;
    });
  }

  /** Replaces a working connection to a single server, whose address may now lead to another one. */
  reconnect(): void {
    if (this.settings.nodes.length === 0 && this.client.status === 'ready') this.client.disconnect(true);
  }

  close(): void {
    this.#isClosed = true;
    this.client.disconnect();
  }

  /** Rejects with a `TrunklineError`. Texts in the answer are bytes with `asBytes`. */
  async run(script: Script, keys: readonly string[], args: readonly Argument[], asBytes = false): Promise<unknown> {
    const all = [keys.length, ...keys, ...args];
    try {
      return await this.#call('evalsha', [script.sha, ...all], asBytes);
    } catch (reason) {
      if (!asError(reason).message.startsWith('NOSCRIPT')) throw this.#told(reason);
    }
    return await this.ask('eval', [script.lua, ...all], asBytes);
  }

  /** Sends one command. Rejects with a `TrunklineError`. */
  async ask(command: string, args: readonly Argument[], asBytes = false): Promise<unknown> {
    try {
      return await this.#call(command, args, asBytes);
    } catch (reason) {
      throw this.#told(reason);
    }
  }

  #call(command: string, args: readonly Argument[], asBytes: boolean): Promise<unknown> {
    // ioredis would send a SUBSCRIBE ahead of its own handshake, which then fails in subscriber mode.
    if (this.client.status === 'connect') return Promise.reject(new Error('the connection is not ready yet'));
    return asBytes ? this.client.callBuffer(command, [...args]) : this.client.call(command, [...args]);
  }

  #told(reason: unknown): TrunklineError {
    if (this.#isClosed) return new TrunklineError('CLOSED', 'the engine is closed');
    if (asError(reason).message.startsWith('READONLY')) this.#isDemoted = true;
    // What ioredis says of a connection that went is less than what was the matter with it.
    const isReply = asError(reason).name === 'ReplyError';
    return asTrunklineError(
      isReply || this.#trouble === undefined ? reason : new Error(this.#trouble),
      this.settings.where,
    );
  }
}

/** What a command may carry. Bytes are Buffers: ioredis makes a text of any other array. */
export type Argument = string | number | Buffer;

/** After a failed login, ioredis 5.4 still reports `ready` if the default user may run INFO, although it has closed the socket. */
function isReady(client: Redis | Cluster): boolean {
  return client.status === 'ready' && (!('stream' in client) || client.stream.writable);
}

function saidBy(reason: unknown): string {
  const error = asError(reason);
  const last: unknown = Reflect.get(error, 'lastNodeError'); // A cluster's own text does not say what its nodes said.
  return last instanceof Error
    ? `${error.message} (${last.message})`
    : error.message || String(Reflect.get(error, 'code'));
}
