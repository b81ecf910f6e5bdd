import { TrunklineError } from '@trunkline/bus/engine';
import { Connection } from '../connection/connection.js';
import type { RedisContext } from '../context.js';
import type { RedisSettings } from '../options.js';
import { BatchBuffers } from './batch-buffers.js';

type LossListener = (error: TrunklineError) => void;

/** The connections to a server that runs routers. */
export abstract class RouterServer {
  readonly buffers = new BatchBuffers();
  readonly #lossListeners = new Set<LossListener>();

  protected constructor(
    readonly commands: Connection,
    readonly isSharded: boolean,
    private readonly where: string,
  ) {}

  /** Subscribes to a pub/sub channel on this very server. Resolves with a function that unsubscribes. */
  abstract listen(channel: string, listener: (message: Buffer) => void): Promise<() => void>;

  /** Calls `listener` when commands or messages may have been lost. Returns a function that removes it. */
  onLoss(listener: LossListener): () => void {
    this.#lossListeners.add(listener);
    return () => void this.#lossListeners.delete(listener);
  }

  close(): void {
    this.reportLoss();
  }

  protected reportLoss(): void {
    const error = new TrunklineError('ENGINE_UNAVAILABLE', `Redis at ${this.where}: the connection was lost`);
    for (const listener of this.#lossListeners) listener(error);
  }
}

/** A single server, or the primary of Sentinel, on the connections that the engine has anyway. */
export class SingleServer extends RouterServer {
  constructor(private readonly context: RedisContext) {
    super(context.reads, false, context.settings.where);
    context.reads.client.on('close', () => this.reportLoss());
    context.notifications.onDisconnect(() => this.reportLoss());
  }

  listen(channel: string, listener: (message: Buffer) => void): Promise<() => void> {
    return this.context.notifications.listen(channel, (message) => {
      if (message !== undefined) listener(message);
    });
  }
}

/**
 * A master of a cluster. It closes at the first loss. The cluster client cannot serve here: it resends and reorders
 * commands, and it subscribes on any node, whereas a script sees only the subscribers of its own.
 */
export class ClusterMaster extends RouterServer {
  readonly opened: Promise<unknown>;
  readonly #subscriber: Connection;
  readonly #listeners = new Map<string, Set<(message: Buffer) => void>>();
  #isClosed = false;

  constructor(settings: RedisSettings, host: string, port: number) {
    const where = `${host.includes(':') ? `[${host}]` : host}:${port}`;
    const own = { ...settings, nodes: [], url: `redis://${where}`, where };
    super(new Connection(own, 'calls'), true, where);
    this.#subscriber = new Connection(own, 'call-frames');
    this.#subscriber.client.on('smessageBuffer', (channel: Buffer, message: Buffer) => {
      for (const listener of this.#listeners.get(channel.toString()) ?? []) listener(message);
    });
    this.opened = this.#open();
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  async listen(channel: string, listener: (message: Buffer) => void): Promise<() => void> {
    const listeners = this.#listeners.get(channel) ?? new Set();
    this.#listeners.set(channel, listeners.add(listener));
    const stop = (): void => {
      if (!listeners.delete(listener) || listeners.size > 0) return;
      this.#listeners.delete(channel);
      // A closed connection has no subscriptions, and neither has a slot that has moved.
      this.#subscriber.command('sunsubscribe', [channel]).catch(() => {});
    };
    try {
      await this.#subscriber.command('ssubscribe', [channel]);
    } catch (reason) {
      stop();
      throw reason;
    }
    return stop;
  }

  override close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.commands.close();
    this.#subscriber.close();
    this.reportLoss();
  }

  async #open(): Promise<void> {
    const connections = [this.commands, this.#subscriber];
    try {
      await Promise.all(connections.map((connection) => connection.open()));
    } catch (reason) {
      this.close();
      throw reason;
    }
    // When a slot moves, Redis ends its subscriptions. ioredis 6 reports that as `moved`, and ioredis 5 as `error`.
    for (const { client } of connections) {
      for (const event of ['close', 'error', 'moved']) client.on(event, () => this.close());
    }
  }
}
