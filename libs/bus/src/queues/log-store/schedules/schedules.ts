import type { DeliverySource } from '../../../pipeline/consume/delivery-source.js';
import type { HandlerConsumer } from '../../../pipeline/consume/handler-consumer.js';
import type { BusContext } from '../../../core/context.js';
import { RetryLater } from '../../../core/errors/error.js';
import type { ScheduledRun } from '../../../core/options/handler-options.js';
import { HEADER } from '../../../core/messages/headers.js';
import { type Message, DeliveredMessage } from '../../../core/messages/message.js';
import { errorMessage } from '../../../core/errors/thrown-value.js';
import type { ScheduleDefinition, ScheduleRunner } from '../../queue-backend.js';
import { type WatchedSchedule, ScheduleWatchdog } from '../../schedules/schedule-watchdog.js';
import { DELAY_MS_MAX } from '../../../pipeline/send/job-options.js';
import type { Sender } from '../../../pipeline/send/sender.js';
import { EarlierTicks, LOOK_BACK_TICKS } from './earlier-ticks.js';
import { sendUntraced } from '../../../pipeline/telemetry/untraced.js';

/** A postponed tick waits this much longer each time, so that its 1,000 deliveries last for days. */
const RETRY_STEP_MS = 500;
/** Apache Kafka keeps the position of a group without members for a week by default, and some services for only a day. */
const POSITION_LIFE_MS = 86_400_000;
const BLOCKER_ID = 'next tick';

interface ScheduleDependencies extends Pick<BusContext, 'engine' | 'clock' | 'logger'> {
  readonly sender: Sender;
}

/**
 * A schedule is a queue of ticks, each of which enqueues the next one with a delay. It therefore outlives every
 * process, and each tick goes to one worker of the service. A starting process also sends the next tick, because it
 * cannot know whether one exists; workers skip duplicates. A {@link ScheduleWatchdog} replaces lost ticks.
 */
export class Schedule implements ScheduleRunner {
  readonly source: DeliverySource;
  /** The newest tick whose successor was sent, or is being sent. */
  #lastMs = 0;
  /** The time of the newest tick that this process has sent. */
  #sentMs = 0;
  /** When the run in progress started. */
  #runningSinceMs: number | undefined;
  /** The offsets of ticks that were already due when the run in progress started, and wait for it to end. */
  readonly #missed = new Set<number>();
  /** The newest time that has started or waits as a missed one. Its run makes up for earlier missed times. */
  #newestMs = 0;
  /** The offsets of ticks that have not run, and will be redelivered, because their successor could not be sent. */
  readonly #withoutSuccessor = new Set<number>();
  readonly #earlierTicks: EarlierTicks;
  /**
   * Set if the group has no position: the ticks that arrived before this time have run. Ticks arrive while a worker
   * runs, so old ones mean that the position has expired since.
   */
  #finishedUntilMs = 0;

  constructor(
    private readonly deps: ScheduleDependencies,
    private readonly schedule: ScheduleDefinition,
    ticks: DeliverySource,
  ) {
    const watchdog = new ScheduleWatchdog(this.#watched(schedule.consumer), deps.clock);
    this.#earlierTicks = new EarlierTicks(deps, schedule.ticks.name);
    schedule.consumer.onClose(() => watchdog.stop());
    this.source = {
      ...ticks,
      subscribe: (options, deliver) => {
        const noPosition = (): void => {
          this.#finishedUntilMs = deps.clock.nowMs() - POSITION_LIFE_MS;
        };
        // `EarlierTicks` and `DueRuns` read the latest finished ticks.
        const own = { commitsImmediately: true, keptFinishedCount: LOOK_BACK_TICKS, noPosition };
        return ticks.subscribe({ ...options, ...own }, deliver);
      },
      prepare: async () => {
        await ticks.prepare?.();
        await watchdog.startAfter(this.#sendNext(deps.clock.nowMs()));
      },
    };
  }

  #watched(consumer: HandlerConsumer): WatchedSchedule {
    return {
      next: (afterMs) => this.schedule.recurrence.next(afterMs),
      isConsuming: () => consumer.isConsuming,
      wasSent: (atMs) => atMs <= this.#sentMs,
      wasReceived: (atMs) => atMs <= this.#lastMs || this.#withoutSuccessor.size > 0,
      send: (atMs) => this.#send(atMs),
      failed: (reason) => this.deps.logger.error(`${consumer.name}: ${this.#reportBlocked(reason)}`),
    };
  }

  /** Shows in health that the schedule cannot continue, and returns the reason. */
  #reportBlocked(error: unknown): string {
    const reason = `its next tick cannot be sent: ${errorMessage(error)}`;
    this.schedule.consumer.report.blockers.set(BLOCKER_ID, reason, { channel: this.schedule.ticks.name, partition: 0 });
    return reason;
  }

  /** Sends the next tick, delayed. */
  async #sendNext(afterMs: number): Promise<void> {
    const atMs = this.schedule.recurrence.next(afterMs);
    if (atMs !== undefined) await this.#send(atMs);
  }

  async #send(atMs: number): Promise<void> {
    if (atMs - this.deps.clock.nowMs() > DELAY_MS_MAX) return; // The watchdog sends it when it is near enough.
    const { engine, sender } = this.deps;
    await sendUntraced(engine, () => sender.send(this.schedule.ticks, { atMs }, { at: new Date(atMs), newFlow: true }));
    this.#sentMs = Math.max(this.#sentMs, atMs);
    this.schedule.consumer.report.blockers.clear(BLOCKER_ID);
  }

  /** Records the tick before sending its successor, because a duplicate from another process may arrive meanwhile. */
  async #sendSuccessor(atMs: number, message: Message): Promise<void> {
    const lastMs = this.#lastMs;
    this.#lastMs = atMs;
    try {
      await this.#sendNext(Math.max(atMs, this.deps.clock.nowMs()));
    } catch (reason) {
      if (this.#lastMs === atMs) this.#lastMs = lastMs;
      this.#withoutSuccessor.add(message.offset);
      // This must not count as an attempt: dead-lettering the tick would end the schedule.
      throw this.#postpone(message, this.#reportBlocked(reason), { cause: reason });
    }
  }

  #postpone({ attempt }: Message, reason: string, options?: ErrorOptions): RetryLater {
    return new RetryLater(attempt * RETRY_STEP_MS, `${this.schedule.ticks.name}: ${reason}`, options);
  }

  async tick(run: ScheduledRun, message: Message): Promise<boolean> {
    const { atMs } = run;
    if (message.timestampMs < this.#finishedUntilMs) return false;
    const isCopy = await this.#earlierTicks.has(atMs, message.offset);
    const isMissed = this.#missed.delete(message.offset);
    if (isMissed && atMs < this.#newestMs) return false;
    const mayHaveRun = !this.#withoutSuccessor.delete(message.offset) && message.attempt > 1;
    const hasFailed = mayHaveRun && message instanceof DeliveredMessage && message.delivery.failures !== undefined;
    const isRetry = hasFailed ? atMs <= this.#lastMs : mayHaveRun && atMs === this.#lastMs;
    const isRedriven = message.headers.has(HEADER.redrives); // It looks like a duplicate, but must run.
    if (!isRetry && !isRedriven) {
      if (atMs <= this.#lastMs || (isCopy && !mayHaveRun)) return false;
      if (this.schedule.recurrence.next(atMs - 1) !== atMs) return false; // It is from an earlier recurrence.
      await this.#sendSuccessor(atMs, message);
    }
    if (this.#runningSinceMs === undefined) {
      if (!isRedriven) this.#newestMs = Math.max(this.#newestMs, atMs);
      await this.#run(run, message);
      return true;
    }
    if (isMissed || (!hasFailed && !isRedriven)) {
      if (atMs > this.#runningSinceMs) {
        this.schedule.consumer.report.skippedRuns?.add(atMs);
        return false;
      }
      // The run in progress did not cause this time to be missed. It may be one that is repeated after a crash.
      this.#newestMs = Math.max(this.#newestMs, atMs);
      this.#missed.add(message.offset);
    }
    throw this.#postpone(message, 'another run is still in progress');
  }

  async #run(run: ScheduledRun, message: Message): Promise<void> {
    this.#runningSinceMs = this.deps.clock.nowMs();
    try {
      await this.schedule.handler(run, message);
    } finally {
      this.#runningSinceMs = undefined;
      this.schedule.consumer.report.skippedRuns?.runEnded();
    }
  }
}
