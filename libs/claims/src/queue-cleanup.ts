import type { QueuePayloads } from '@trunkline/bus';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { sha256Of } from './checksum.js';
import { isMissing } from './folder.js';
import { QueueKeys } from './keys.js';
import type { PayloadStore } from './payload-store.js';

const PAGE_SIZE = 1_000;
/** About seven million keys. */
const SCAN_BYTES_MAX = 268_435_456;

/** What a scan of a queue found. The latest one is stored as JSON, so that all workers share the work. */
interface Scan {
  readonly atMs: number;
  /** The payloads that had expired at that time, but still belonged to a job or dead letter. */
  readonly used: readonly string[];
}

/**
 * Removes the expired payloads of a queue that no job or dead letter refers to.
 *
 * A scan is not a snapshot: it can miss a job that moves meanwhile, such as a dead letter that is redriven. So a payload
 * is removed only after two consecutive scans, at least `intervalMs` apart, have found it expired and unused.
 */
export class QueueCleanup {
  readonly #keys: QueueKeys;

  constructor(
    private readonly store: PayloadStore,
    private readonly queue: QueuePayloads,
  ) {
    this.#keys = new QueueKeys(queue.name);
  }

  /** Scans the queue, unless none of its payloads has expired or any process has scanned it within `intervalMs`. */
  async run(nowMs: number, intervalMs: number): Promise<void> {
    if (!(await this.#hasExpired(nowMs))) return;
    const previous = await this.#readScan();
    // A scan from the distant future was made with a wrong clock, and must not stop the cleanup until then.
    if (previous !== undefined && Math.abs(nowMs - previous.atMs) < intervalMs) return;
    const used = new Set<string>();
    for await (const key of this.queue.keysInUse()) if (this.#keys.expiryOf(key) <= nowMs) used.add(key);
    await this.#writeScan({ atMs: nowMs, used: [...used] });
    if (previous === undefined || previous.atMs > nowMs) return;
    for (const key of previous.used) used.add(key);
    for await (const key of this.#expired(previous.atMs)) {
      this.queue.signal.throwIfAborted();
      if (!used.has(key)) await this.store.delete(key);
    }
  }

  async #hasExpired(nowMs: number): Promise<boolean> {
    try {
      return (await this.#expired(nowMs, 1).next()).done !== true;
    } catch (reason) {
      if (isMissing(reason)) return false; // A folder is created with its first payload.
      throw reason;
    }
  }

  async *#expired(byMs: number, pageSize = PAGE_SIZE): AsyncGenerator<string, void, undefined> {
    for await (const key of keysAfter(this.store, this.#keys.scan, pageSize)) {
      if (!this.#keys.has(key)) return;
      const expiresAtMs = this.#keys.expiryOf(key);
      if (expiresAtMs <= byMs) yield key;
      else if (expiresAtMs !== Infinity) return;
    }
  }

  /** A damaged scan counts as none, which only postpones the removal. */
  async #readScan(): Promise<Scan | undefined> {
    const bytes = await this.store.get(this.#keys.scan, SCAN_BYTES_MAX);
    if (bytes === undefined) return undefined;
    try {
      const { atMs, used } = JSON.parse(fromUtf8(bytes)) as Record<keyof Scan, unknown>;
      const isValid = typeof atMs === 'number' && Array.isArray(used) && used.every((key) => typeof key === 'string');
      return isValid ? { atMs, used } : undefined;
    } catch {
      return undefined;
    }
  }

  /** The queue's name is for operators, who cannot tell it from the hash in the key. */
  async #writeScan(scan: Scan): Promise<void> {
    const bytes = utf8(JSON.stringify({ queue: this.queue.name, ...scan }));
    await this.store.put(this.#keys.scan, bytes, await sha256Of(bytes));
  }
}

/** A store that was written for an earlier release ignores `after`. It gets a larger limit until its page reaches further. */
async function* keysAfter(store: PayloadStore, start: string, pageSize: number): AsyncGenerator<string> {
  for (let after = start, limit = pageSize; ;) {
    const page = await store.list(limit, after);
    const keys = page.filter((key) => key > after);
    yield* keys;
    if (page.length < limit) return;
    if (keys.length < page.length) limit *= 2;
    after = keys.at(-1) ?? after;
  }
}
