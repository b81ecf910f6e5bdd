import type { QueuePayloads } from '@trunkline/bus';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { nodeRandom } from '@trunkline/platform';
import { sha256Of } from './checksum.js';
import { isMissing } from './folder.js';
import { QueueKeys } from './keys.js';
import { type PayloadStore, keysAfter } from './payload-store.js';

const PAGE_SIZE = 1_000;
/** About seven million keys. */
const SCAN_BYTES_MAX = 268_435_456;

/** After this time, a worker that has started a scan is assumed to have stopped. */
const SCAN_MS_MAX = 3_600_000;

/** What a scan of a queue found. */
interface Scan {
  readonly atMs: number;
  /** The payloads that had expired at that time, but still belonged to a job or dead letter. */
  readonly used: readonly string[];
}

/** Stored as JSON, so that all workers share the work. */
interface ScanState {
  readonly latest: Scan | undefined;
  /** Set while a worker scans. It is not a lock: concurrent scans are only wasteful. */
  readonly startedAtMs?: number | undefined;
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
    private readonly intervalMs: number,
  ) {
    this.#keys = new QueueKeys(queue.name);
  }

  /**
   * Scans the queue, unless none of its payloads has expired or another scan is recent. Resolves with the delay until the
   * next run, which is randomized so that workers that started together do not scan together.
   */
  async run(nowMs: number): Promise<number> {
    const { intervalMs } = this;
    const jitterMs = nodeRandom.below(Math.ceil(intervalMs / 10));
    if (!(await this.#hasExpired(nowMs))) return intervalMs + jitterMs;
    const { latest, startedAtMs } = await this.#readState();
    const waitMs = Math.max(
      remainingMs(latest?.atMs, intervalMs, nowMs),
      remainingMs(startedAtMs, Math.min(intervalMs, SCAN_MS_MAX), nowMs),
    );
    if (waitMs > 0) return waitMs + jitterMs;
    await this.#writeState({ latest, startedAtMs: nowMs });
    await this.#scan(nowMs, latest);
    return intervalMs + jitterMs;
  }

  async #scan(nowMs: number, previous: Scan | undefined): Promise<void> {
    const { signal } = this.queue;
    const used = new Set<string>();
    for await (const key of this.queue.keysInUse()) if (this.#keys.expiryOf(key) <= nowMs) used.add(key);
    await this.#writeState({ latest: { atMs: nowMs, used: [...used] } });
    if (previous === undefined || previous.atMs > nowMs) return;
    for (const key of previous.used) used.add(key);
    for await (const key of this.#expired(previous.atMs)) {
      signal.throwIfAborted();
      if (!used.has(key)) await this.store.delete(key, signal);
    }
  }

  async #hasExpired(nowMs: number): Promise<boolean> {
    try {
      return (await this.#expired(nowMs).next()).done !== true;
    } catch (reason) {
      if (isMissing(reason)) return false; // A folder is created with its first payload.
      throw reason;
    }
  }

  async *#expired(byMs: number): AsyncGenerator<string, void, undefined> {
    for await (const key of keysAfter(this.store, this.#keys.scan, PAGE_SIZE, this.queue.signal)) {
      if (!this.#keys.has(key)) return;
      const expiresAtMs = this.#keys.expiryOf(key);
      if (expiresAtMs <= byMs) yield key;
      else if (expiresAtMs !== Infinity) return;
    }
  }

  /** A damaged state counts as none, which only postpones the removal. */
  async #readState(): Promise<ScanState> {
    const bytes = await this.store.get(this.#keys.scan, SCAN_BYTES_MAX, this.queue.signal);
    if (bytes === undefined) return { latest: undefined };
    try {
      const { atMs, used, startedAtMs } = JSON.parse(fromUtf8(bytes)) as Record<string, unknown>;
      const isValid = typeof atMs === 'number' && Array.isArray(used) && used.every((key) => typeof key === 'string');
      return {
        latest: isValid ? { atMs, used } : undefined,
        startedAtMs: typeof startedAtMs === 'number' ? startedAtMs : undefined,
      };
    } catch {
      return { latest: undefined };
    }
  }

  /** The queue's name is for operators, who cannot tell it from the hash in the key. */
  async #writeState({ latest, startedAtMs }: ScanState): Promise<void> {
    const { name, signal } = this.queue;
    const bytes = utf8(JSON.stringify({ queue: name, startedAtMs, ...latest }));
    await this.store.put(this.#keys.scan, bytes, await sha256Of(bytes), signal);
  }
}

/** The rest of a period. One that starts in the distant future comes from a wrong clock, and must not stop the cleanup. */
function remainingMs(startMs: number | undefined, durationMs: number, nowMs: number): number {
  return startMs === undefined || Math.abs(nowMs - startMs) >= durationMs ? 0 : startMs + durationMs - nowMs;
}
