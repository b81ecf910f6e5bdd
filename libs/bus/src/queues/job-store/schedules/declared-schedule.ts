import type { Clock, Timer } from '@trunkline/kernel';
import type { DeliverySource } from '../../../pipeline/consume/delivery-source.js';
import type { ScheduledRun } from '../../../core/options/handler-options.js';
import { HEADER } from '../../../core/messages/headers.js';
import { type Message, DeliveredMessage, abortReason, isAborted } from '../../../core/messages/message.js';
import { errorMessage, propertyOf } from '../../../core/errors/thrown-value.js';
import type { ScheduleDefinition, ScheduleRunner } from '../../queue-backend.js';
import { ScheduleWatchdog } from '../../schedules/schedule-watchdog.js';
import type { PayloadEncoder } from '../../../pipeline/send/payload-encoder.js';
import { type JobSubscriptionDependencies, subscribeToJobs } from '../worker/job-subscription.js';
import { LeaseTracker } from '../worker/lease-tracker.js';
import type { StoreClock } from '../store-clock.js';
import type { Recurrence } from '../../schedules/recurrence.js';
import { DeclaredTicks, type DeclaredTicksDependencies } from './declared-ticks.js';
import { missedTimeAfter } from './runs.js';

/** A timer cannot wait much longer. */
const TIMER_MS_MAX = 86_400_000;

const BLOCKER_ID = 'next tick';

interface ScheduleDependencies extends JobSubscriptionDependencies, DeclaredTicksDependencies {
  readonly encoder: PayloadEncoder;
  readonly clock: StoreClock;
}

/**
 * A `@Schedule` on the job store is one delayed job. Each run adds the next one, and so does a process that starts.
 * The store starts one job of a schedule at a time. The process that runs it cancels the ticks that fall due meanwhile.
 */
export class DeclaredSchedule implements ScheduleRunner {
  readonly source: DeliverySource;
  readonly #ticks: DeclaredTicks;
  readonly #watchdog: ScheduleWatchdog;
  #overlaps: OverlapTimer | undefined;

  constructor(
    private readonly deps: ScheduleDependencies,
    private readonly schedule: ScheduleDefinition,
  ) {
    const { name, ticks, recurrence, consumer } = schedule;
    this.#ticks = new DeclaredTicks(deps, schedule);
    this.#watchdog = new ScheduleWatchdog(
      {
        next: (afterMs) => recurrence.next(afterMs),
        isConsuming: () => consumer.isConsuming,
        // The server may have lost the tick. Adding one starts with a lookup, so a tick that exists is not repeated.
        wasSent: () => false,
        send: (atMs) => this.#add(atMs),
        failed: (reason) => this.#reportBlocked(reason),
      },
      deps.clock,
    );
    consumer.onClose(() => {
      this.#watchdog.stop();
      this.#overlaps?.stop();
    });
    this.source = {
      channels: [],
      defersDeadLetters: true,
      sharedQueue: deps.channel,
      tracker: new LeaseTracker(ticks, deps.encoder, deps.clock),
      prepare: async () => {
        await deps.clock.sync();
        await this.#watchdog.startAfter(this.#addNext(schedule.resumesAfterMs ?? deps.clock.nowMs()));
      },
      subscribe: (options, deliver) =>
        subscribeToJobs(
          deps,
          { kinds: [name], prefetches: false },
          { ...options, order: 'key', concurrency: 1 },
          this.#ticks.retryingApart(deliver),
        ),
      lag: async () => (await this.#ticks.waiting(100)).length,
    };
  }

  async tick(run: ScheduledRun, message: Message): Promise<boolean> {
    const { atMs } = run;
    // A tick that seems early shows that the server's clock has been set forward.
    await this.deps.clock.sync(atMs > this.deps.clock.nowMs() ? 0 : undefined);
    const nowMs = this.deps.clock.nowMs();
    const isRetry = message instanceof DeliveredMessage && message.delivery.failures !== undefined;
    const isRegular = !isRetry && !message.headers.has(HEADER.redrives);
    if (isRegular) {
      // A release with another recurrence may have added it.
      const isOwn = this.schedule.recurrence.next(atMs - 1) === atMs;
      await this.#continueAfter(Math.max(atMs, nowMs), () => (isOwn ? this.#cancelMissed(atMs, nowMs) : undefined));
      if (!isOwn) return false;
      // An outage can hold up the next tick for longer than the lease. Another process may then have run this one.
      if (hasLostLease(message)) throw message.signal.reason;
    }
    await this.#run(run, message);
    return true;
  }

  /** A late run makes up for all missed times, unless it repeats an interrupted one. */
  async #cancelMissed(atMs: number, nowMs: number): Promise<void> {
    const isLate = missedTimeAfter(this.schedule.recurrence, atMs, nowMs) !== undefined;
    if (isLate && !(await this.#ticks.isRepeated(atMs))) await this.#ticks.cancel(atMs, nowMs);
  }

  async #run(run: ScheduledRun, message: Message): Promise<void> {
    const { clock } = this.deps;
    const { recurrence, handler, consumer } = this.schedule;
    // The server's clock may be ahead, and start a tick before its time.
    const startedMs = message.headers.has(HEADER.redrives) ? clock.nowMs() : Math.max(run.atMs, clock.nowMs());
    let skipping = Promise.resolve();
    const overlaps = new OverlapTimer(clock, recurrence, startedMs, (times) => {
      if (hasLostLease(message)) return; // Another process may run these times.
      const lastMs = times.at(-1)!;
      for (const atMs of times) consumer.report.skippedRuns?.add(atMs);
      skipping = skipping.then(() => this.#continueAfter(lastMs, () => this.#ticks.cancel(startedMs, lastMs)));
    });
    this.#overlaps = overlaps;
    try {
      await handler(run, message);
    } finally {
      overlaps.stop();
      this.#overlaps = undefined;
      consumer.report.skippedRuns?.runEnded();
      await skipping; // The next tick can start as soon as this one is settled.
    }
  }

  /** Adds the first tick after `afterMs`, and then calls `cancel`. A failure does not affect the run. */
  async #continueAfter(afterMs: number, cancel: () => Promise<void> | undefined): Promise<void> {
    try {
      await this.#addNext(afterMs);
      await cancel();
    } catch (reason) {
      this.#watchdog.retry(reason);
    }
  }

  async #addNext(afterMs: number): Promise<void> {
    const atMs = this.schedule.recurrence.next(afterMs);
    if (atMs !== undefined) await this.#add(atMs);
  }

  async #add(atMs: number): Promise<void> {
    await this.#ticks.add(atMs);
    this.schedule.consumer.report.blockers.clear(BLOCKER_ID);
  }

  /** Shows in health that the schedule cannot continue. */
  #reportBlocked(error: unknown): void {
    const { consumer } = this.schedule;
    const reason = `its next tick cannot be sent: ${errorMessage(error)}`;
    consumer.report.blockers.set(BLOCKER_ID, reason, { channel: this.deps.channel, partition: 0 });
    this.deps.logger.error(`${consumer.name}: ${reason}`);
  }
}

/** A run that exceeds `timeoutMs` has its signal aborted too, but keeps its lease until it returns. */
function hasLostLease(message: Message): boolean {
  return isAborted(message) && propertyOf(abortReason(message), 'code') !== 'TIMED_OUT';
}

/** Reports the times of a recurrence that pass while one run is in progress. */
class OverlapTimer {
  #nextMs: number | undefined;
  #timer: Timer | undefined;

  constructor(
    private readonly clock: Clock,
    private readonly recurrence: Recurrence,
    startedMs: number,
    private readonly onPassed: (times: readonly number[]) => void,
  ) {
    this.#nextMs = recurrence.next(startedMs);
    this.#wait();
  }

  /** Also reports the times that passed while the event loop was blocked. */
  stop(): void {
    this.#timer?.cancel();
    this.#report();
  }

  #wait(): void {
    if (this.#nextMs === undefined) return;
    this.#timer = this.clock.after(Math.max(0, Math.min(TIMER_MS_MAX, this.#nextMs - this.clock.nowMs())), () => {
      this.#report();
      this.#wait();
    });
  }

  #report(): void {
    const nowMs = this.clock.nowMs();
    const times: number[] = [];
    for (; this.#nextMs !== undefined && this.#nextMs <= nowMs; this.#nextMs = this.recurrence.next(this.#nextMs))
      times.push(this.#nextMs);
    if (times.length > 0) this.onPassed(times);
  }
}
