import { createHash } from 'node:crypto';
import { nodeRandom } from '@trunkline/platform';

// Every key has 13 digits, a hyphen and 22 further characters, which every release accepts in a ticket.
//
//   <expiry in ms>-<random>                          any sender removes the payload when it expires
//   9<hash of a queue>-<expiry in base 36><random>   a job's payload, which only the queue's cleanup removes
//
// Read as a time, the digits of a job's key are after the year 2255. So no sender removes its payload as expired.

export const KEY = /^\d{13}-[A-Za-z0-9_-]{22}$/;
/** The latest expiry time that fits the 13 digits of a key. */
export const EXPIRY_MS_MAX = 9_999_999_999_999;

/** Also matches a temporary file that a crash left behind, whose name continues after the key. */
const EXPIRES = /^(\d{13})-[A-Za-z0-9_-]{22}/;
const JOB_EXPIRES = /^\d{13}-([0-9a-z]{9})[A-Za-z0-9_-]{13}/;

export function expiringKey(expiresAtMs: number): string {
  return `${String(expiresAtMs).padStart(13, '0')}-${nodeRandom.uuid()}`;
}

/** Infinity for a name that is not a key. */
export function expiryOf(key: string): number {
  return Number(EXPIRES.exec(key)?.[1] ?? Infinity);
}

/** The keys of one queue's payloads. They are adjacent in the store, and sort by expiry. */
export class QueueKeys {
  /** The key of the cleanup's latest scan. It sorts before all payloads of the queue. */
  readonly scan: string;
  readonly #prefix: string;

  constructor(queue: string) {
    const hash = createHash('sha256').update(queue).digest().readUIntBE(0, 6) % 1e12;
    this.#prefix = `9${String(hash).padStart(12, '0')}-`;
    this.scan = this.#prefix + '0'.repeat(22);
  }

  create(expiresAtMs: number): string {
    return this.#prefix + expiresAtMs.toString(36).padStart(9, '0') + nodeRandom.uuid().slice(0, 13);
  }

  has(key: string): boolean {
    return key.startsWith(this.#prefix);
  }

  /** Infinity for anything but a payload of this queue. */
  expiryOf(key: string): number {
    const digits = this.has(key) ? JOB_EXPIRES.exec(key)?.[1] : undefined;
    return digits === undefined ? Infinity : parseInt(digits, 36);
  }
}
