import { asError, type Clock, type Logger, type Random, sleep, type Timer } from '@trunkline/kernel';
import type { CleaningPlan } from './cleaning-plan.js';
import type { CleaningResources } from './compacted-log.js';
import type { PartitionLog } from '../partition/partition-log.js';

const BACKOFF_MS_MIN = 10;
const RETRY_MS_MIN = 1000;
const RETRY_MS_MAX = 300_000;
const CONCURRENCY_MAX = 16;
const IO_BYTES_MIN = 4096;
const IO_BYTES_MAX = 4 * 1024 * 1024;
/** A smaller key map would make a log take a pass for every few keys. */
const KEY_MAP_BYTES_MIN = 64 * 1024;

/** The settings of the cleaner. The comments give the corresponding broker settings. */
export interface LogCleanerConfig {
  /** log.cleaner.threads: the number of logs that are cleaned concurrently. 0: none. */
  readonly concurrency: number;
  /** log.cleaner.backoff.ms */
  readonly backoffMs: number;
  /** log.cleaner.dedupe.buffer.size, shared by concurrent cleanings */
  readonly dedupeBufferBytes: number;
  /** log.cleaner.io.buffer.size, shared by concurrent cleanings */
  readonly ioBufferBytes: number;
  /** log.cleaner.io.max.bytes.per.second, for reads and writes together */
  readonly ioBytesPerSecondMax: number;
}

export interface LogCleanerOptions {
  readonly clock: Clock;
  readonly random: Pick<Random, 'below'>;
  readonly logger: Logger;
  readonly config: LogCleanerConfig;
  /** The open logs that may be compacted. Those whose policy does not include `compact` are skipped. */
  readonly logs: () => Iterable<PartitionLog>;
}

/** The cleaner's counters since it started, and its findings at the last check. */
export interface LogCleanerStats {
  readonly cleanings: number;
  readonly bytesRead: number;
  readonly bytesRemoved: number;
  readonly lastCleaningMs: number;
  readonly dirtyRatioMax: number;
  /** The longest time by which a record exceeded its topic's `max.compaction.lag.ms`. */
  readonly compactionDelayMsMax: number;
  readonly uncleanableLogs: number;
}

/** A log whose last cleaning failed. It is retried with a growing delay. */
export interface UncleanableLog {
  readonly name: string;
  readonly reason: string;
}

interface Failure extends UncleanableLog {
  readonly delayMs: number;
  readonly retryAtMs: number;
}

/** Compacts the logs of a broker in the background, the overdue and the dirtiest first. */
export class LogCleaner {
  #config: LogCleanerConfig;
  #timer: Timer | undefined;
  #round: Promise<void> | undefined;
  #isClosed = false;
  #pauses = 0;
  /** When the I/O so far has been paid for at the configured rate. */
  #paidAtMs = 0;
  readonly #running = new Set<PartitionLog>();
  readonly #failures = new Map<PartitionLog, Failure>();
  readonly #stats = {
    cleanings: 0,
    bytesRead: 0,
    bytesRemoved: 0,
    lastCleaningMs: 0,
    dirtyRatioMax: 0,
    compactionDelayMsMax: 0,
  };

  constructor(private readonly options: LogCleanerOptions) {
    this.#config = options.config;
    this.#schedule(this.#config.backoffMs);
  }

  get stats(): LogCleanerStats {
    return { ...this.#stats, uncleanableLogs: this.#failures.size };
  }

  get uncleanable(): readonly UncleanableLog[] {
    return [...this.#failures.values()].map(({ name, reason }) => ({ name, reason }));
  }

  /** Applies changed settings. Cleanings that a changed rate or concurrency affects start again. */
  reconfigure(config: LogCleanerConfig): void {
    const before = this.#config;
    this.#config = config;
    if (config.ioBytesPerSecondMax !== before.ioBytesPerSecondMax || config.concurrency < before.concurrency) {
      this.#paidAtMs = 0;
      for (const log of this.#running) void log.compaction.interrupt();
    }
    if (config.backoffMs !== before.backoffMs && this.#round === undefined) this.#schedule(config.backoffMs);
  }

  /** Starts no further cleaning until the returned function is called, which must happen once. Running ones finish. */
  pause(): () => void {
    this.#pauses += 1;
    return () => void (this.#pauses -= 1);
  }

  /** Resolves when no cleaning is running. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    for (const log of this.#running) void log.compaction.interrupt();
    await this.#round;
  }

  #schedule(delayMs: number): void {
    this.#timer?.cancel();
    if (this.#isClosed) return;
    this.#timer = this.options.clock.after(Math.max(delayMs, BACKOFF_MS_MIN), () => {
      this.#round = this.#cleanDueLogs().then((hasMore) => {
        this.#round = undefined;
        this.#schedule(hasMore ? 0 : this.#config.backoffMs);
      });
    });
  }

  /** Gives each log that is due one pass. Returns whether any needs another. */
  async #cleanDueLogs(): Promise<boolean> {
    const waiting = await this.#findDueLogs();
    const concurrency = Math.min(this.#config.concurrency, CONCURRENCY_MAX);
    let hasMore = false;
    const work = async (): Promise<void> => {
      while (waiting.length > 0 && !this.#isClosed && this.#config.concurrency > 0 && this.#pauses === 0) {
        if (await this.#clean(waiting.pop()!, this.#resources(concurrency))) hasMore = true;
      }
    };
    await Promise.all(Array.from({ length: concurrency }, work));
    return hasMore;
  }

  /** Returns the logs that are due, the most urgent last. */
  async #findDueLogs(): Promise<PartitionLog[]> {
    const logs = new Set<PartitionLog>();
    if (this.#config.concurrency > 0) {
      for (const log of this.options.logs()) if (log.config.compacts && log.failed === undefined) logs.add(log);
    }
    for (const log of this.#failures.keys()) if (!logs.has(log)) this.#failures.delete(log);
    const due: (readonly [PartitionLog, CleaningPlan])[] = [];
    let [dirtyRatioMax, compactionDelayMsMax] = [0, 0];
    for (const log of logs) {
      if (this.#isClosed) break;
      if ((this.#failures.get(log)?.retryAtMs ?? 0) > this.options.clock.monotonicMs()) continue;
      try {
        const plan = await log.compaction.inspect();
        dirtyRatioMax = Math.max(dirtyRatioMax, plan?.dirtyRatio ?? 0);
        compactionDelayMsMax = Math.max(compactionDelayMsMax, plan?.overdueMs ?? 0);
        if (plan?.isDue === true) due.push([log, plan]);
        else this.#failures.delete(log);
      } catch (reason) {
        this.#failed(log, reason);
      }
    }
    Object.assign(this.#stats, { dirtyRatioMax, compactionDelayMsMax });
    due.sort(([, left], [, right]) => left.overdueMs - right.overdueMs || left.dirtyRatio - right.dirtyRatio);
    return due.map(([log]) => log);
  }

  /** Returns whether the log needs another pass. */
  async #clean(log: PartitionLog, resources: CleaningResources): Promise<boolean> {
    const { clock, logger } = this.options;
    const startMs = clock.monotonicMs();
    this.#running.add(log);
    try {
      const result = await log.compaction.clean(resources);
      if (result === undefined) return false;
      const { bytesRead, bytesRemoved, checkpoint } = result;
      const stats = this.#stats;
      stats.cleanings += 1;
      stats.bytesRead += bytesRead;
      stats.bytesRemoved += Math.max(0, bytesRemoved);
      stats.lastCleaningMs = clock.monotonicMs() - startMs;
      const fields = { dir: log.dir, cleanOffset: checkpoint.cleanOffset, bytesRead, bytesRemoved };
      if (this.#failures.delete(log)) logger.info('a log that could not be compacted has been compacted', fields);
      else logger.debug('compacted a log', { ...fields, ms: Math.round(stats.lastCleaningMs) });
      return !result.isComplete;
    } catch (reason) {
      this.#failed(log, reason);
      return false;
    } finally {
      this.#running.delete(log);
    }
  }

  #failed(log: PartitionLog, error: unknown): void {
    const { clock, logger } = this.options;
    const reason = asError(error).message;
    const before = this.#failures.get(log);
    const delayMs = Math.min(RETRY_MS_MAX, before === undefined ? RETRY_MS_MIN : 2 * before.delayMs);
    const name = `${log.identity.topic}-${log.identity.partition}`;
    this.#failures.set(log, { name, reason, delayMs, retryAtMs: clock.monotonicMs() + delayMs });
    if (before?.reason === reason) return;
    logger.error('a log cannot be compacted, and grows until a retry succeeds', { dir: log.dir, why: reason });
  }

  #resources(concurrency: number): CleaningResources {
    const { dedupeBufferBytes, ioBufferBytes } = this.#config;
    return {
      keyMapBytes: Math.max(KEY_MAP_BYTES_MIN, Math.floor(dedupeBufferBytes / concurrency)),
      ioBytes: Math.min(IO_BYTES_MAX, Math.max(IO_BYTES_MIN, Math.floor(ioBufferBytes / concurrency / 2))),
      random: this.options.random,
      pace: (bytes, signal) => this.#pace(bytes, signal),
    };
  }

  async #pace(bytes: number, signal: AbortSignal): Promise<void> {
    const { clock } = this.options;
    const nowMs = clock.monotonicMs();
    this.#paidAtMs = Math.max(nowMs, this.#paidAtMs) + (bytes * 1000) / Math.max(1, this.#config.ioBytesPerSecondMax);
    if (this.#paidAtMs - nowMs >= 1) await sleep(clock, this.#paidAtMs - nowMs, signal);
  }
}
