import type { Timer, Clock } from '@trunkline/kernel';
import { randomInt } from 'node:crypto';
import { RETRY_BACKOFF } from '../connection/client.js';
import { packValues, ValueReader } from '../message-pack.js';
import { CrashDetector } from './crash-detector.js';
import { IdleCheck } from './idle-check.js';
import type { JobPartition } from './job-partition.js';
import { readList } from './replies.js';
import { jobTiming } from './timing.js';
import type { QueuePartitions } from './queue-partitions.js';

const WAKE_MARKER = Buffer.from('!');

/** The delay is random, so that the first process to claim spares the others. */
const BACKSTOP_MIN_MS = 250;
const BACKSTOP_MAX_MS = 1_000;

/** The delay of the first poll after a claim. Each poll returns the delay of the next. */
const FIRST_POLL_MS = 1_000;

export interface MonitoredWorker {
  readonly name: string;
  /** Its subscription to this pub/sub channel shows that its process is alive. */
  readonly channel: string;
  /** Jobs of these kinds may be ready. Without kinds, the worker should claim in any case. */
  wake(kinds?: readonly string[]): void;
  /** Whether it has a pending claim for this kind. */
  wants(kind: string): boolean;
}

interface PartitionMonitor {
  readonly detector: CrashDetector;
  readonly idleCheck: IdleCheck;
  readonly backstop: Backstop;
}

/**
 * Wakes the workers that a process has for one queue. It follows notifications, and polls only while jobs are leased,
 * when a job is due, another sender has appended, or the periodic check finds a change.
 */
export class QueueMonitor {
  readonly #workers = new Set<MonitoredWorker>();
  readonly #subscriptions = new Map<string, Promise<() => void>>();
  readonly #partitions = new Map<JobPartition, PartitionMonitor>();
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
    for (const { backstop } of this.#partitions.values()) backstop.expect([], true);
    for (const subscription of this.#subscriptions.values()) subscription.then((stop) => stop()).catch(() => {});
    this.#subscriptions.clear();
  }

  /** Polls soon. The polls continue while any worker has a lease, as heartbeats and to detect crashes. */
  expectLeases(): void {
    this.#pollIn(FIRST_POLL_MS);
  }

  /** The periodic check. It polls only if something has changed. */
  check(): void {
    const names = [...this.#workers].map(({ name }) => name);
    if (names.length > 0) for (const partition of this.queue.all) this.#monitorOf(partition).idleCheck.run(names);
  }

  /** Polls once, also without a worker. A takeover needs such polls throughout the grace period. */
  async detectCrashes(): Promise<void> {
    await Promise.allSettled(this.queue.all.map((partition) => this.#pollPartition(partition, [...this.#workers])));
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
        await Promise.all([
          this.#listen(partition, partition.keys.log),
          this.#listen(partition, partition.jobKeys.index),
        ]);
        // The poll would register a worker again that has left meanwhile.
        const present = workers?.filter((worker) => this.#workers.has(worker));
        await this.#pollPartition(partition, present ?? [...this.#workers]);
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
    // A process that only drains must not trim, because its replay limits may be lower than those of the workers.
    if (reader.integer() === 1 && workers.length > 0) this.queue.freed(partition, 0);
    const others = new Set(readList(reader, () => reader.text()));
    if (reader.integer() === 1) this.queue.context.lostStreams.addJobs(partition.keys);
    for (const { channel } of this.#workers) others.delete(channel);
    const { detector, idleCheck } = this.#monitorOf(partition);
    idleCheck.isIdle = kinds.length === 0 && others.size === 0;
    void detector.check([...others]);
  }

  #monitorOf(partition: JobPartition): PartitionMonitor {
    const { context } = this.queue;
    return this.#partitions.getOrInsertComputed(partition, () => ({
      detector: new CrashDetector(context.reads, partition, (delayMs) => this.#pollIn(delayMs)),
      idleCheck: new IdleCheck(context, partition, () => this.poll()),
      backstop: new Backstop(context.settings.clock, (kinds) => this.#wake(kinds)),
    }));
  }

  #listen(partition: JobPartition, name: string): Promise<unknown> {
    let subscription = this.#subscriptions.get(name);
    if (subscription === undefined) {
      subscription = this.queue.context.notifications.listen(
        name,
        (message) => message && this.#receive(partition, message),
      );
      this.#subscriptions.set(name, subscription);
      subscription.catch(() => this.#subscriptions.get(name) === subscription && this.#subscriptions.delete(name));
    }
    return subscription;
  }

  #receive(partition: JobPartition, bytes: Buffer): void {
    const message = readWakeMessage(bytes);
    if (message === undefined) {
      this.expectLeases();
      return this.poll();
    }
    this.#pollIn(message.pollInMs);
    if (message.idleWorkers.length === 0) this.#wakeAll(message.kinds);
    else this.#wakeChosen(partition, message);
  }

  #wakeChosen(partition: JobPartition, { pollInMs, kinds, isComplete, idleWorkers }: WakeMessage): void {
    const named = [...this.#workers].filter(({ name }) => idleWorkers.includes(name));
    if (named.length > 0) this.expectLeases();
    const chosen = named.find(({ name }) => name === idleWorkers[0]);
    const unwanted = kinds.filter((kind) => chosen?.wants(kind) !== true);
    this.#monitorOf(partition).backstop.expect(chosen && this.#workers.size === 1 ? [] : kinds, isComplete);
    if (chosen === undefined || kinds.length === 0) return;
    // Even a claim for other kinds is needed, because it lists the worker as idle again.
    chosen.wake();
    if (unwanted.length === 0) return;
    const args = [partition.jobKeys.index, wakeAllMessage(pollInMs, unwanted)];
    this.queue.context.reads.command('publish', args).catch(() => {}); // The backstops cover a failure.
  }

  #wakeAll(kinds: readonly string[]): void {
    this.expectLeases(); // The claims that follow may not be announced.
    this.#wake(kinds);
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

/** Wakes the workers of a process if the worker that Redis chose does not claim, because it is blocked or has died. */
class Backstop {
  readonly #kinds = new Set<string>();
  #timer: Timer | undefined;

  constructor(
    private readonly clock: Clock,
    private readonly wake: (kinds: readonly string[]) => void,
  ) {}

  /** Another worker should claim these kinds. With `isComplete`, the earlier ones have been claimed. */
  expect(kinds: readonly string[], isComplete: boolean): void {
    if (isComplete) this.#kinds.clear();
    for (const kind of kinds) this.#kinds.add(kind);
    if (this.#kinds.size > 0) {
      this.#timer ??= this.clock.after(randomInt(BACKSTOP_MIN_MS, BACKSTOP_MAX_MS), () => this.#expire());
    } else {
      this.#timer?.cancel();
      this.#timer = undefined;
    }
  }

  #expire(): void {
    const kinds = [...this.#kinds];
    this.expect([], true);
    this.wake(kinds);
  }
}

/** A message of lua/lib/events.lua. */
interface WakeMessage {
  readonly pollInMs: number;
  /** The kinds with ready jobs. */
  readonly kinds: readonly string[];
  /** No other kind has ready jobs. */
  readonly isComplete: boolean;
  /** The first of them should claim. If there is none, every worker should. */
  readonly idleWorkers: readonly string[];
}

/** Returns undefined for the notification of a plain append. */
function readWakeMessage(bytes: Buffer): WakeMessage | undefined {
  if (bytes[0] !== WAKE_MARKER[0]) return undefined;
  const reader = new ValueReader(bytes, WAKE_MARKER.length);
  const length = reader.count() - 1;
  const pollInMs = reader.integer();
  const kinds = Array.from({ length }, () => reader.text());
  if (!reader.isAtInteger) return { pollInMs, kinds, isComplete: false, idleWorkers: [] };
  return { pollInMs, kinds, isComplete: reader.integer() === 1, idleWorkers: readList(reader, () => reader.text()) };
}

/** A message that wakes every worker of these kinds. */
function wakeAllMessage(pollInMs: number, kinds: readonly string[]): Buffer {
  return Buffer.concat([WAKE_MARKER, packValues([pollInMs, ...kinds])]);
}
