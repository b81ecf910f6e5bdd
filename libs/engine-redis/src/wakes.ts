import type { Timer } from '@trunkline/kernel';
import { Connection } from './connection.js';
import type { RedisSettings } from './options.js';

/** How often everybody looks for himself, ms: a word that was lost with a connection costs no more than that. */
const LOOK_EVERY_MS = 1_000;

/** Hears something new, `word` being what was said; or it is time to look whether a word was lost. */
export type Heard = (word: Buffer | undefined) => void;

/**
 * Hears from Redis where there is something new, on a connection of its own. One connection hears of everything: blocking
 * reads would take one for each partition, since in a cluster no command spans two of them.
 */
export class Wakes {
  readonly #connection: Connection;
  readonly #heard = new Map<string, Set<Heard>>();
  #timer: Timer | undefined;
  #lastCommand: Promise<unknown> = Promise.resolve();

  constructor(private readonly settings: RedisSettings) {
    this.#connection = new Connection(settings, 'wakes');
    this.#connection.client.on('messageBuffer', (name: Buffer, word: Buffer) => {
      for (const heard of this.#heard.get(name.toString()) ?? []) heard(word);
    });
  }

  get trouble(): string | undefined {
    return this.#connection.trouble;
  }

  async open(): Promise<void> {
    await this.#connection.open();
    this.#connection.client.on('ready', () => this.#lookAll());
    this.#tick();
  }

  reconnect(): void {
    this.#connection.reconnect();
  }

  close(): void {
    this.#timer?.cancel();
    this.#connection.close();
  }

  /** Calls `heard` for all that is said from when this resolves, until the answer is called. */
  async listen(name: string, heard: Heard): Promise<() => void> {
    const all = this.#heard.get(name) ?? new Set();
    this.#heard.set(name, all);
    all.add(heard);
    const stop = (): void => {
      if (!all.delete(heard) || all.size > 0 || this.#heard.get(name) !== all) return;
      this.#heard.delete(name);
      this.#send('unsubscribe', name).catch(() => {}); // A connection that went hears nothing any more.
    };
    try {
      await this.#send('subscribe', name);
    } catch (reason) {
      stop();
      throw reason;
    }
    return stop;
  }

  /**
   * In a cluster, commands go out one at a time. ioredis opens the subscriber connection on the first one; in ioredis 5 a
   * second one can overtake the handshake, which then fails in subscriber mode.
   */
  #send(command: 'subscribe' | 'unsubscribe', name: string): Promise<unknown> {
    const send = (): Promise<unknown> => this.#connection.ask(command, [name]);
    if (!this.#connection.client.isCluster) return send();
    this.#lastCommand = this.#lastCommand.then(send, send);
    return this.#lastCommand;
  }

  #tick(): void {
    this.#timer = this.settings.clock.after(LOOK_EVERY_MS, () => {
      this.#lookAll();
      this.#tick();
    });
  }

  #lookAll(): void {
    for (const all of this.#heard.values()) for (const heard of all) heard(undefined);
  }
}
