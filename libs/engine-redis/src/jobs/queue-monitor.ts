import type { Timer } from '@trunkline/kernel';
import { RETRY_BACKOFF } from '../connection/client.js';
import { ValueReader } from '../value-reader.js';
import { CrashDetector } from './crash-detector.js';
import type { JobPartition } from './job-partition.js';
import type { QueuePartitions } from './queue-partitions.js';
import { readList } from './replies.js';
import { jobTiming } from './timing.js';

/** Starts a message of lua/lib/events.lua. Any other message on the log's channel comes from a plain append. */
const WAKE_MARKER = '!'.charCodeAt(0);
/** The delay of the first poll after a claim. Each poll returns the delay of the next. */
const FIRST_POLL_MS = 1_000;

export interface MonitoredWorker {
  readonly name: string;
  /** Its subscription to this pub/sub channel shows that its process is alive. */
  readonly channel: string;
  /** Jobs of these kinds may be ready. Without kinds, the worker should claim in any case. */
  wake(kinds?: readonly string[]): void;
}

/**
 * Wakes the workers that a process has for one queue. It follows notifications, and polls only while jobs are leased,
 * when a job is due, another sender has appended, or the store's periodic check calls it.
 */
export class QueueMonitor {
  readonly #workers = new Set<MonitoredWorker>();
  readonly #subscriptions = new Map<string, Promise<() => void>>();
  readonly #detectors = new Map<JobPartition, CrashDetector>();
  #timer: Timer | undefined;
  #timerAtMs = Infinity;
  #isPolling = false;
  #needsPoll = false;

  constructor(private readonly queue: QueuePartitions) {}

  /** Resolves once the worker counts as a member. Call `remove` even if it rejects. */
  async add(worker: MonitoredWorker): Promise<void> {
    this.#workers.add(worker);
    await this.#pollAll([worker]);
  }

  remove(worker: MonitoredWorker): void {
    if (!this.#workers.delete(worker) || this.#workers.size > 0) return;
    this.#cancelTimer();
    for (const subscription of this.#subscriptions.values()) subscription.then((stop) => stop()).catch(() => {});
    this.#subscriptions.clear();
  }

  /** Polls soon. The polls continue while any worker has a lease, as heartbeats and to detect crashes. */
  expectLeases(): void {
    this.#pollIn(FIRST_POLL_MS);
  }

  /** Calls during a poll cause one more afterwards. */
  poll(): void {
    this.#needsPoll = true;
    if (!this.#isPolling) void this.#pollWhileNeeded();
  }

  async #pollWhileNeeded(): Promise<void> {
    this.#isPolling = true;
    while (this.#needsPoll && this.#workers.size > 0) {
      this.#needsPoll = false;
      try {
        await this.#pollAll();
      } catch {
        this.#wake(); // Their claims report the error.
        this.#pollIn(RETRY_BACKOFF.maxMs);
      }
    }
    this.#isPolling = false;
  }

  async #pollAll(workers?: readonly MonitoredWorker[]): Promise<void> {
    await Promise.all(
      this.queue.all.map(async (partition) => {
        await Promise.all([this.#listen(partition.keys.log), this.#listen(partition.jobKeys.index)]);
        await this.#pollPartition(partition, workers ?? [...this.#workers]);
      }),
    );
  }

  async #pollPartition(partition: JobPartition, workers: readonly MonitoredWorker[]): Promise<void> {
    const { settings } = this.queue.context;
    const reader = await partition.request('poll', [jobTiming(settings).memberMs, ...workers.map(({ name }) => name)]);
    reader.count();
    this.#pollIn(reader.integer());
    const kinds = readList(reader, () => reader.text());
    this.#wake(reader.integer() === 1 ? undefined : kinds);
    if (reader.integer() === 1) this.queue.freed(partition, 0);
    const others = new Set(readList(reader, () => reader.text()));
    for (const { channel } of this.#workers) others.delete(channel);
    void this.#detectorOf(partition).check([...others]);
  }

  #detectorOf(partition: JobPartition): CrashDetector {
    const detector =
      this.#detectors.get(partition) ??
      new CrashDetector(this.queue.context.reads, partition, (delayMs) => this.#pollIn(delayMs));
    this.#detectors.set(partition, detector);
    return detector;
  }

  #listen(name: string): Promise<unknown> {
    let subscription = this.#subscriptions.get(name);
    if (subscription === undefined) {
      subscription = this.queue.context.notifications.listen(name, (message) => message && this.#receive(message));
      this.#subscriptions.set(name, subscription);
      subscription.catch(() => this.#subscriptions.get(name) === subscription && this.#subscriptions.delete(name));
    }
    return subscription;
  }

  #receive(message: Buffer): void {
    this.expectLeases(); // Most claims are not announced, but the jobs that they take are.
    if (message[0] !== WAKE_MARKER) return this.poll();
    const reader = new ValueReader(message, 1);
    const length = reader.count() - 1;
    this.#pollIn(reader.integer());
    this.#wake(Array.from({ length }, () => reader.text()));
  }

  #wake(kinds?: readonly string[]): void {
    for (const worker of this.#workers) worker.wake(kinds);
  }

  /** Keeps an earlier timer. */
  #pollIn(delayMs: number): void {
    const { clock } = this.queue.context.settings;
    const atMs = clock.monotonicMs() + delayMs;
    if (atMs >= this.#timerAtMs - 1 || this.#workers.size === 0) return;
    this.#cancelTimer();
    this.#timerAtMs = atMs;
    this.#timer = clock.after(delayMs, () => {
      this.#timerAtMs = Infinity;
      this.poll();
    });
  }

  #cancelTimer(): void {
    this.#timer?.cancel();
    this.#timerAtMs = Infinity;
  }
}
