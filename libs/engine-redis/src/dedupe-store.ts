import { randomUUID } from 'node:crypto';
import { type Claim, type DedupeStore, TrunklineError } from '@trunkline/bus';
import type { Timer } from '@trunkline/kernel';
import { Connection } from './connection.js';
import { type RedisOptions, type RedisSettings, redisSettings } from './options.js';
import { CLAIM, MARK_DONE, UNCLAIM } from './scripts.js';

/** `leaseMs`: a process not heard of for so long has died, and what it was handling is handled by others. */
export type DedupeStoreOptions = Pick<
  RedisOptions,
  | 'url'
  | 'nodes'
  | 'sentinel'
  | 'username'
  | 'password'
  | 'tls'
  | 'clock'
  | 'prefix'
  | 'connectTimeoutMs'
  | 'requestTimeoutMs'
  | 'leaseMs'
>;

/** So often in the time of a lease it is renewed. */
const BEATS = 3;

/** A key that is handled here, or was while Redis could not be told. */
interface Held {
  readonly ttlMs: number;
  /** Monotonic ms. */
  readonly untilMs: number;
  isDone: boolean;
}

/**
 * What was handled, for all processes of a service: `idempotent: { ttlMs, store: redisDedupeStore({ url }) }`, whatever the
 * engine is. Connects when it is first asked; `close` it when the application has closed.
 *
 * Not promised: exactly once. A process that dies or stands still for `leaseMs` leaves its keys to others.
 */
export class RedisDedupeStore implements DedupeStore {
  readonly #settings: RedisSettings;
  /** Who holds a key that is not done. */
  readonly #holder = randomUUID();
  readonly #held = new Map<string, Held>();
  #connection: Promise<Connection> | undefined;
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(options: DedupeStoreOptions) {
    this.#settings = redisSettings(options);
  }

  /** Rejects with a `TrunklineError` when Redis cannot be asked. */
  async claim(key: string, ttlMs: number): Promise<Claim> {
    const known = this.#held.get(key);
    if (known !== undefined) return known.isDone ? 'done' : 'running';
    const held = { ttlMs, untilMs: this.#settings.clock.monotonicMs() + ttlMs, isDone: false };
    this.#held.set(key, held); // Before Redis has answered: it may come again meanwhile.
    let claim: unknown;
    try {
      const connection = await this.#connect();
      claim = await connection.run(
        CLAIM,
        [this.#name(key)],
        [this.#holder, Math.min(Math.ceil(ttlMs), this.#settings.leaseMs)],
      );
    } finally {
      if (claim !== 'new') this.#held.delete(key);
    }
    if (claim === 'new') this.#beat();
    return claim as Claim;
  }

  /** Never rejects: while Redis is away it is remembered here, and told as soon as it is back. */
  async done(key: string, ttlMs: number): Promise<void> {
    const held = { ttlMs, untilMs: this.#settings.clock.monotonicMs() + ttlMs, isDone: true };
    this.#held.set(key, held);
    await this.#tell(key, held);
  }

  /** Never rejects: what Redis was not told is free within `leaseMs`. */
  async release(key: string): Promise<void> {
    this.#held.delete(key);
    const freeing = this.#connect().then((connection) => connection.run(UNCLAIM, [this.#name(key)], [this.#holder]));
    await freeing.catch(() => {});
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#held.clear();
    const connection = this.#connection;
    this.#connection = undefined;
    (await connection?.catch(() => undefined))?.close();
  }

  #name(key: string): string {
    return `${this.#settings.prefix}:handled:${key}`;
  }

  #connect(): Promise<Connection> {
    if (this.#isClosed) return Promise.reject(new TrunklineError('CLOSED', 'the store of handled keys is closed'));
    this.#connection ??= this.#open();
    return this.#connection;
  }

  async #open(): Promise<Connection> {
    const connection = new Connection(this.#settings, 'handled');
    try {
      await connection.open();
    } catch (reason) {
      this.#connection = undefined; // Whoever asks next tries again.
      throw reason;
    }
    return connection;
  }

  /** Renews what is held, and says again what Redis has not heard. */
  #beat(): void {
    if (this.#timer !== undefined || this.#isClosed) return;
    const { clock, leaseMs } = this.#settings;
    this.#timer = clock.after(leaseMs / BEATS, () => {
      this.#timer = undefined;
      for (const [key, held] of this.#held) {
        if (held.untilMs > clock.monotonicMs()) void this.#tell(key, held);
        else this.#held.delete(key);
      }
      if (this.#held.size > 0) this.#beat();
    });
  }

  async #tell(key: string, held: Held): Promise<void> {
    try {
      const connection = await this.#connect();
      const name = this.#name(key);
      if (!held.isDone) await connection.run(CLAIM, [name], [this.#holder, this.#settings.leaseMs]);
      else {
        await connection.run(MARK_DONE, [name], [Math.ceil(held.ttlMs)]);
        if (this.#held.get(key) === held) this.#held.delete(key);
      }
    } catch {
      this.#beat();
    }
  }
}

/** Remembers in Redis what was handled: see {@link RedisDedupeStore}. Throws `MISUSE` for wrong options. */
export function redisDedupeStore(options: DedupeStoreOptions): RedisDedupeStore {
  return new RedisDedupeStore(options);
}
