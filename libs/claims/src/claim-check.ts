import { webcrypto } from 'node:crypto';
import { type ClaimCheck, type ClaimTicket, TrunklineError } from '@trunkline/bus';
import { type Clock, type Logger, asError, bytesEqual, silentLogger, utf8 } from '@trunkline/kernel';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import type { PayloadStore } from './payload-store.js';

/** What `claimCheck` takes. */
export interface ClaimOptions {
  readonly store: PayloadStore;
  /** Payloads of more bytes go to the store. Default 262,144. */
  readonly overBytes?: number;
  /** The largest payload, on the way out and in. Handlers that run at once hold one each. Default 64 MiB. */
  readonly bytesMax?: number;
  /**
   * How long a payload is kept. Choose more than the retention of the topics and their dead letters: a message outlives its
   * payload otherwise. Default 14 days.
   */
  readonly keepMs?: number;
  /** Missing: Node's. */
  readonly clock?: Clock;
  /** Receives failures to fetch payloads, and to remove expired ones. Default: silent. */
  readonly logger?: Logger;
}

const DAY_MS = 86_400_000;
/** How often whoever sends looks for expired payloads. */
const REMOVE_EVERY_MS = 600_000;
/** Removed in one go. */
const REMOVED_MAX = 1_000;
const KEY = /^\d{13}-[A-Za-z0-9_-]{22}$/;
/** What lies in the place of a payload that was removed before its time. */
const REMOVED = utf8('removed');
/** What a crash left half written has more behind its key. */
const EXPIRES = /^(\d{13})-[A-Za-z0-9_-]{22}/;

/** Large payloads in a store, a ticket in the message: give it to a bus as `claims`, or call it in your own code. */
export class StoredClaims implements ClaimCheck {
  readonly overBytes: number;
  readonly #store: PayloadStore;
  readonly #bytesMax: number;
  readonly #keepMs: number;
  readonly #clock: Clock;
  readonly #logger: Logger;
  #removeAtMs = 0;
  #isFetchFailing = false;

  /** Throws `MISUSE` for a limit that cannot be meant. */
  constructor(options: ClaimOptions) {
    const { overBytes = 262_144, bytesMax = 67_108_864, keepMs = 14 * DAY_MS } = options;
    this.#store = options.store;
    this.#clock = options.clock ?? nodeClock;
    this.#logger = options.logger ?? silentLogger;
    this.overBytes = checked('overBytes', overBytes, 0, bytesMax);
    this.#bytesMax = checked('bytesMax', bytesMax, 1, 1_073_741_824);
    this.#keepMs = checked('keepMs', keepMs, 1, 3_660 * DAY_MS);
  }

  /** Rejects with `MESSAGE_TOO_LARGE`, or `STORE_UNAVAILABLE`. */
  async put(payload: Uint8Array): Promise<ClaimTicket> {
    const bytes = payload.byteLength;
    if (bytes > this.#bytesMax) {
      const detail = `a payload of ${bytes} bytes, over the limit of ${this.#bytesMax} (bytesMax of the claim check)`;
      throw new TrunklineError('MESSAGE_TOO_LARGE', detail);
    }
    const nowMs = this.#clock.nowMs();
    const key = `${String(nowMs + this.#keepMs).padStart(13, '0')}-${nodeRandom.uuid()}`;
    const sha256 = await sha256Of(payload);
    await this.#ask(`payload ${key} cannot be stored`, this.#store.put(key, payload, sha256));
    if (nowMs >= this.#removeAtMs) void this.#removeNow(nowMs);
    return { key, bytes, sha256 };
  }

  /**
   * Rejects with `PAYLOAD_LOST`, `PAYLOAD_REMOVED`, `STORE_UNAVAILABLE`, or `DECODE_FAILED` for a ticket that no claim check
   * wrote.
   */
  async get(ticket: ClaimTicket): Promise<Uint8Array> {
    this.#check(ticket);
    const { key, bytes, sha256 } = ticket;
    // One byte more, if there is one, shows that it is not the same.
    const bytesMax = Math.max(bytes, REMOVED.byteLength) + 1;
    const payload = await this.#fetch(key, bytesMax);
    if (payload === undefined) {
      const detail = `payload ${key} is not in the store: expired (keepMs), removed, or another store than the sender's`;
      throw new TrunklineError('PAYLOAD_LOST', detail);
    }
    if (payload.byteLength === bytes && (await sha256Of(payload)) === sha256) return payload;
    if (bytesEqual(payload, REMOVED)) {
      throw new TrunklineError('PAYLOAD_REMOVED', `payload ${key} was removed: whoever wanted it is through with it`);
    }
    throw new TrunklineError('PAYLOAD_LOST', `payload ${key} is damaged: its bytes are not those that were sent`);
  }

  /**
   * Removes a payload before its time: for who knows that nobody else wants it. A few bytes stay in its place until then, so
   * that a message which comes again is told `PAYLOAD_REMOVED`, and not that something is lost. Removing it again is no error.
   * Rejects with `STORE_UNAVAILABLE`, or `DECODE_FAILED`.
   */
  async remove(ticket: ClaimTicket): Promise<void> {
    this.#check(ticket);
    const { key } = ticket;
    await this.#ask(`payload ${key} cannot be removed`, this.#store.put(key, REMOVED, await sha256Of(REMOVED)));
  }

  /** Removes what has expired, at most 1,000 at once, and resolves with how many. Sending does it now and then. */
  async removeExpired(): Promise<number> {
    const keys = await this.#ask('payloads cannot be listed', this.#store.list(REMOVED_MAX));
    const nowMs = this.#clock.nowMs();
    const expired = keys.filter((key) => Number(EXPIRES.exec(key)?.[1] ?? Infinity) <= nowMs);
    for (const key of expired) await this.#ask(`payload ${key} cannot be removed`, this.#store.delete(key));
    return expired.length;
  }

  /** The bus retries a message whose payload is unavailable, so no caller sees the error. It is logged once per outage. */
  async #fetch(key: string, bytesMax: number): Promise<Uint8Array | undefined> {
    try {
      const payload = await this.#ask(`payload ${key} cannot be fetched`, this.#store.get(key, bytesMax));
      this.#isFetchFailing = false;
      return payload;
    } catch (reason) {
      if (!this.#isFetchFailing) this.#logger.error('the payload store is failing', { error: asError(reason).message });
      this.#isFetchFailing = true;
      throw reason;
    }
  }

  /** A ticket comes from outside. */
  #check({ key, bytes }: ClaimTicket): void {
    if (KEY.test(key) && bytes <= this.#bytesMax) return;
    const said = `${JSON.stringify(key.slice(0, 100))} of ${bytes} bytes`;
    throw new TrunklineError('DECODE_FAILED', `the ticket names ${said}; bytesMax is ${this.#bytesMax}`);
  }

  async #removeNow(nowMs: number): Promise<void> {
    this.#removeAtMs = nowMs + REMOVE_EVERY_MS;
    try {
      while ((await this.removeExpired()) === REMOVED_MAX);
    } catch (reason) {
      this.#logger.warn('expired payloads stay for now', { error: asError(reason).message });
    }
  }

  async #ask<T>(what: string, asked: Promise<T>): Promise<T> {
    try {
      return await asked;
    } catch (reason) {
      if (reason instanceof TrunklineError) throw reason;
      throw new TrunklineError('STORE_UNAVAILABLE', `${what}: ${asError(reason).message}`, { cause: reason });
    }
  }
}

/** The claim check of a bus: `new Bus({ …, claims: claimCheck({ store: folder('/mnt/payloads') }) })`. */
export function claimCheck(options: ClaimOptions): StoredClaims {
  return new StoredClaims(options);
}

/** Beside the event loop: a large payload takes some milliseconds. */
async function sha256Of(payload: Uint8Array): Promise<string> {
  // Node hashes memory that is shared between threads too; its type says otherwise.
  const digest = await webcrypto.subtle.digest('SHA-256', payload as Uint8Array<ArrayBuffer>);
  return Buffer.from(digest).toString('hex');
}

function checked(name: string, value: number, least: number, most: number): number {
  if (Number.isSafeInteger(value) && value >= least && value <= most) return value;
  throw new TrunklineError('MISUSE', `claimCheck: ${name} is ${value}; give a whole number from ${least} to ${most}`);
}
