import { createHash } from 'node:crypto';
import type { PayloadOwner } from '@trunkline/bus';
import { nodeRandom } from '@trunkline/platform';

// Every key has 13 digits, a hyphen and 22 further characters, which every release accepts in a ticket.
//
//   <expiry in ms>-<random>                          any sender removes the payload when it expires
//   <expiry in ms>-<hash of an owner><random>        the same for a result of a tenant, which its erasure finds by the hash
//   9<hash of a queue>-<expiry in base 36><random>   a job's payload, which only the queue's cleanup removes
//
// Read as a time, the digits of a job's key are after the year 2255. So no sender removes its payload as expired.

export const KEY = /^\d{13}-[A-Za-z0-9_-]{22}$/;
/** Sorts before the keys of all jobs' payloads, and after those of all results. */
export const JOB_KEYS_START = '9';
/** The latest expiry time that fits the 13 digits of a key. */
export const EXPIRY_MS_MAX = 9_999_999_999_999;

/** Also matches a temporary file that a crash left behind, whose name continues after the key. */
const EXPIRES = /^(\d{13})-[A-Za-z0-9_-]{22}/;
const JOB_EXPIRES = /^\d{13}-([0-9a-z]{9})[A-Za-z0-9_-]{13}/;

export function expiringKey(expiresAtMs: number, tag = ''): string {
  return `${String(expiresAtMs).padStart(13, '0')}-${(tag + nodeRandom.uuid()).slice(0, 22)}`;
}

/** The 66 bits that follow the hyphen in the keys of a tenant's results. A queue's name cannot contain a slash. */
export function resultTag({ queue, tenant }: NonNullable<PayloadOwner['resultOf']>): string {
  return createHash('sha256').update(`${queue}/${tenant}`).digest('base64url').slice(0, 11);
}

export function hasTag(key: string, tag: string): boolean {
  return EXPIRES.test(key) && key.startsWith(tag, 14);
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
