import type { OutageLog } from '@trunkline/bus/engine';
import { type Timer, alignedClock } from '@trunkline/kernel';
import { Connection } from './connection.js';
import { isOutOfMemory } from '../errors.js';
import type { RedisSettings } from '../options.js';

/** How often the postponed subscriptions are tried again. */
const RETRY_INTERVAL_MS = 1_000;

/** Receives a notification, or undefined when it should poll in case one was lost. */
export type NotificationListener = (notification: Buffer | undefined) => void;

/**
 * Receives the pub/sub notifications of all partitions on one dedicated connection. Blocking reads would need a
 * connection per partition, because in a cluster no command can span two partitions.
 */
export class Notifications {
  readonly #connection: Connection;
  readonly #listeners = new Map<string, Set<NotificationListener>>();
  readonly #reconnectListeners: (() => void)[] = [];
  /** The subscriptions that Redis rejected at `maxmemory`, as newer versions do. Polls stand in for them. */
  readonly #postponed = new Set<string>();
  #timer: Timer | undefined;
  #lastCommand: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly settings: RedisSettings,
    connectionName: string,
  ) {
    this.#connection = new Connection(settings, connectionName);
    this.#connection.client.on('messageBuffer', (name: Buffer, notification: Buffer) => {
      for (const listener of this.#listeners.get(name.toString()) ?? []) listener(notification);
    });
  }

  get lastError(): string | undefined {
    return this.#connection.lastError;
  }

  get server(): string | undefined {
    return this.#connection.server;
  }

  async open(): Promise<void> {
    await this.#connection.open();
    this.#connection.client.on('ready', () => void this.#resubscribe());
    this.#tick();
  }

  reportOutages(outages: OutageLog): void {
    this.#connection.reportOutages(outages);
  }

  reconnect(): void {
    this.#connection.reconnect();
  }

  /** Calls `listener` whenever the connection to a single server closes. */
  onDisconnect(listener: () => void): void {
    this.#connection.client.on('close', listener);
  }

  /** Calls `listener` whenever the subscriptions are back after a disconnect, during which notifications were lost. */
  onReconnect(listener: () => void): void {
    this.#reconnectListeners.push(listener);
  }

  close(): void {
    this.#timer?.cancel();
    this.#connection.close();
  }

  /**
   * Subscribes to a pub/sub channel. Resolves with a function that unsubscribes. The listener is asked to poll after
   * a reconnect.
   */
  async listen(name: string, listener: NotificationListener): Promise<() => void> {
    const listeners = this.#listeners.getOrInsert(name, new Set());
    listeners.add(listener);
    const stop = (): void => {
      if (!listeners.delete(listener) || listeners.size > 0 || this.#listeners.get(name) !== listeners) return;
      this.#listeners.delete(name);
      this.#postponed.delete(name);
      this.#send('unsubscribe', name).catch(() => {}); // A closed connection has no subscriptions anyway.
    };
    try {
      await this.#subscribe(name);
    } catch (reason) {
      stop();
      throw reason;
    }
    return stop;
  }

  /**
   * Subscribes to the pub/sub channel `name`, runs `use`, and unsubscribes again. Nothing else may use that channel.
   * Rejects if the connection is lost meanwhile.
   */
  async whileSubscribed<T>(name: string, use: () => Promise<T>): Promise<T> {
    await this.#send('subscribe', name);
    return await use().finally(() => this.#send('unsubscribe', name));
  }

  /** It does not fail on a full Redis, which only workers can drain. */
  async #subscribe(name: string): Promise<void> {
    try {
      await this.#send('subscribe', name);
    } catch (reason) {
      if (!isOutOfMemory(reason)) throw reason;
      this.#postpone(name);
    }
  }

  #postpone(name: string): void {
    if (this.#listeners.has(name)) this.#postponed.add(name);
  }

  #retryPostponed(): void {
    for (const name of this.#postponed) this.#send('subscribe', name).catch(() => this.#postpone(name));
    this.#postponed.clear();
  }

  /**
   * In a cluster, commands go out one at a time. ioredis opens the subscriber connection on the first one; in ioredis 5 a
   * second one can overtake the handshake, which then fails in subscriber mode.
   */
  #send(command: 'subscribe' | 'unsubscribe', name: string): Promise<unknown> {
    const send = (): Promise<unknown> => this.#connection.command(command, [name]);
    if (!this.#connection.client.isCluster) return send();
    this.#lastCommand = this.#lastCommand.then(send, send);
    return this.#lastCommand;
  }

  /** A cluster client resubscribes by itself. After a failure, polls cover the time until the next connection. */
  async #resubscribe(): Promise<void> {
    if (!this.#connection.client.isCluster && this.#listeners.size > 0) {
      const names = [...this.#listeners.keys()];
      // Redis may have lost data, and a notification can arrive together with the reply. Readers must check first.
      this.#pollAll();
      await this.#connection.command('subscribe', names).catch((reason: unknown) => {
        if (isOutOfMemory(reason)) for (const name of names) this.#postpone(name);
      });
    }
    this.#pollAll();
    for (const listener of this.#reconnectListeners) listener();
  }

  #pollAll(): void {
    for (const listeners of this.#listeners.values()) for (const listener of listeners) listener(undefined);
  }

  #tick(): void {
    this.#timer = alignedClock(this.settings.clock).after(RETRY_INTERVAL_MS, () => {
      this.#retryPostponed();
      this.#tick();
    });
  }
}
