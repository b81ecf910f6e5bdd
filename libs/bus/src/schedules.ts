import type { Clock } from '@trunkline/kernel';
import { json } from './codec.js';
import { type Queue, queue } from './contract.js';
import { DELAY_MS_MAX } from './delays.js';
import { RetryLater, TrunklineError } from './error.js';
import type { Lane } from './lane.js';
import { DeliveredMessage, type Message } from './message.js';
import type { ScheduleHandler, ScheduleOptions, ScheduledRun } from './options.js';
import { ScheduleWatchdog, type WatchedSchedule } from './schedule-watchdog.js';
import { errorMessage } from './thrown-value.js';
import type { WorkQueue } from './work-queue.js';

/** When something happens again. Every process of a service must come to the same times. */
export interface Recurrence {
  /** What it is, for people: `every 60000 ms`, `0 3 * * * Europe/Berlin`. */
  readonly text: string;
  /** The first time after `afterMs` (ms since 1970); undefined when there is none any more. */
  next(afterMs: number): number | undefined;
}

/** Each multiple of `ms` since 1970: `every(3_600_000)` is on the hour, UTC. 1 second to a year. */
export function every(ms: number): Recurrence {
  if (!(Number.isSafeInteger(ms) && ms >= 1_000 && ms <= 31_536_000_000)) {
    throw new TrunklineError('MISUSE', `every(${ms}): give whole milliseconds from 1000 to 31536000000 (365 days)`);
  }
  return { text: `every ${ms} ms`, next: (afterMs) => (Math.floor(afterMs / ms) + 1) * ms };
}

/** Runs under way and ticks that are left out beside them. */
const TICKS_AT_ONCE = 8;
/** A tick that has to wait does so for this much longer each time: its thousand deliveries last for days. */
const PAUSE_STEP_MS = 500;
const BLOCKER_ID = 'next tick';

/**
 * A schedule is a queue of ticks, each of which sends the next one, delayed: so it outlives every process, and each tick is
 * with one worker of the service. A process that starts sends the next tick too, since it cannot know whether there is one;
 * a worker skips a duplicate tick. A {@link ScheduleWatchdog} replaces ticks that are lost.
 */
export class Schedule {
  readonly #ticks: Queue<ScheduledRun>;
  /** The newest tick whose successor was sent, or is being sent. */
  #lastMs = 0;
  /** The time of the newest tick that this process has sent. */
  #sentMs = 0;
  #lane: Lane | undefined;
  #isRunning = false;
  /** Offsets of ticks that come again because their successor could not be sent: they have not run. */
  readonly #unfollowed = new Set<number>();

  constructor(
    readonly name: string,
    readonly recurrence: Recurrence,
    readonly handler: ScheduleHandler,
    readonly workQueue: WorkQueue,
    readonly clock: Clock,
  ) {
    this.#ticks = queue(name, json<ScheduledRun>(), { partitions: 1 });
  }

  get contract(): Queue<ScheduledRun> {
    return this.#ticks;
  }

  lane(options: ScheduleOptions): Lane {
    const all = { ...options, order: 'none', concurrency: TICKS_AT_ONCE } as const;
    const tick: ScheduleHandler = (run, message) => this.#tick(run, message);
    const lane: Lane = this.workQueue.lane(this.#ticks, tick, all, async () => {
      await this.#sendNext(this.clock.nowMs());
      watchdog.start();
    });
    const watchdog = new ScheduleWatchdog(this.#watched(lane), this.clock);
    lane.onClose(() => watchdog.stop());
    this.#lane = lane;
    return lane;
  }

  #watched(lane: Lane): WatchedSchedule {
    return {
      next: (afterMs) => this.recurrence.next(afterMs),
      isConsuming: () => lane.isConsuming,
      wasSent: (atMs) => atMs <= this.#sentMs,
      wasReceived: (atMs) => atMs <= this.#lastMs || this.#unfollowed.size > 0,
      send: (atMs) => this.#send(atMs),
      failed: (reason) => lane.parts.logger.error(`${lane.name}: ${this.#reportBlocked(reason)}`),
    };
  }

  /** Shows in health that the schedule cannot continue, and returns the reason. */
  #reportBlocked(error: unknown): string {
    const reason = `its next tick cannot be sent: ${errorMessage(error)}`;
    this.#lane?.blockers.set(BLOCKER_ID, reason, { channel: this.name, partition: 0 });
    return reason;
  }

  /** Sends the next tick, delayed. */
  async #sendNext(afterMs: number): Promise<void> {
    const atMs = this.recurrence.next(afterMs);
    if (atMs !== undefined) await this.#send(atMs);
  }

  async #send(atMs: number): Promise<void> {
    if (atMs - this.clock.nowMs() > DELAY_MS_MAX) return; // The watchdog sends it when it is near enough.
    await this.workQueue.enqueue(this.#ticks, { atMs }, { at: new Date(atMs) });
    this.#sentMs = Math.max(this.#sentMs, atMs);
    this.#lane?.blockers.clear(BLOCKER_ID);
  }

  /** Known before its successor is sent: the same tick, sent by another process, may come in the same moment. */
  async #follow(atMs: number, message: Message): Promise<void> {
    const lastMs = this.#lastMs;
    this.#lastMs = atMs;
    try {
      await this.#sendNext(Math.max(atMs, this.clock.nowMs()));
    } catch (reason) {
      if (this.#lastMs === atMs) this.#lastMs = lastMs;
      this.#unfollowed.add(message.offset);
      // No attempt of the handler: as a dead letter it would be the end of the schedule.
      throw this.#later(message, this.#reportBlocked(reason), { cause: reason });
    }
  }

  #later({ attempt }: Message, why: string, options?: ErrorOptions): RetryLater {
    return new RetryLater(attempt * PAUSE_STEP_MS, `${this.name}: ${why}`, options);
  }

  async #tick(run: ScheduledRun, message: Message): Promise<void> {
    const { atMs } = run;
    const mayHaveRun = !this.#unfollowed.delete(message.offset) && message.attempt > 1;
    const hasFailed = mayHaveRun && message instanceof DeliveredMessage && message.delivery.failures !== undefined;
    const isAgain = hasFailed ? atMs <= this.#lastMs : mayHaveRun && atMs === this.#lastMs;
    if (!isAgain) {
      if (atMs <= this.#lastMs || this.recurrence.next(atMs - 1) !== atMs) return; // Known, or of a former recurrence.
      await this.#follow(atMs, message);
    }
    if (this.#isRunning && hasFailed) throw this.#later(message, 'another run is under way');
    if (this.#isRunning) return;
    this.#isRunning = true;
    try {
      await this.handler(run, message);
    } finally {
      this.#isRunning = false;
    }
  }
}
