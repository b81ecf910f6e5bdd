import type { Clock, Timer } from '@trunkline/kernel';
import { serverFullError } from '../../core/errors/server-full.js';

/** The check runs this long before a due time, so that a tick that it sends is still on time. */
const LEAD_MS = 500;
/** A tick that has not arrived this long after its due time is considered lost. */
const LATE_MS = 10_000;
/** A distant time is checked daily, because its tick can be sent only once it is within the longest delay. */
const CHECK_INTERVAL_MS_MAX = 86_400_000;
/** A check that runs this long after the due time still counts. */
const TIMER_SLACK_MS = 2_000;
const RETRY_MS = 5_000;

/** The view of a schedule that its watchdog needs. */
export interface WatchedSchedule {
  next(afterMs: number): number | undefined;
  /** Whether this process consumes the ticks now. */
  isConsuming(): boolean;
  wasSent(atMs: number): boolean;
  /** Present if this process receives every tick while it consumes. A tick that does not arrive is then sent again. */
  wasReceived?(atMs: number): boolean;
  send(atMs: number): Promise<void>;
  failed(reason: unknown): void;
}

/**
 * Restarts the chain of ticks when a tick is lost: a release with another recurrence discarded it, or the broker lost it.
 * A redundant tick is harmless, because the consumer ignores duplicates.
 */
export class ScheduleWatchdog {
  #checkTimer: Timer | undefined;
  #lateTimer: Timer | undefined;
  #isStopped = false;

  constructor(
    private readonly schedule: WatchedSchedule,
    private readonly clock: Clock,
  ) {}

  start(): void {
    this.#watch(this.clock.nowMs());
  }

  /** Starts once the first tick is sent. A full server only delays that tick, because the service may have to drain it. */
  async startAfter(firstSend: Promise<void>): Promise<void> {
    try {
      await firstSend;
      this.start();
    } catch (reason) {
      if (serverFullError(reason) === undefined) throw reason;
      this.retry(reason);
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.#checkTimer?.cancel();
    this.#lateTimer?.cancel();
  }

  /** Reports a failed send, and sends the next tick after a delay. */
  retry(reason: unknown): void {
    if (this.#isStopped) return;
    this.schedule.failed(reason);
    this.#checkAfter(RETRY_MS, () => this.#retry());
  }

  #watch(afterMs: number): void {
    const atMs = this.schedule.next(afterMs);
    if (atMs === undefined) return;
    const waitMs = Math.max(0, atMs - LEAD_MS - this.clock.nowMs());
    const isLastCheck = waitMs <= CHECK_INTERVAL_MS_MAX;
    this.#checkAfter(Math.min(waitMs, CHECK_INTERVAL_MS_MAX), () => this.#check(atMs, isLastCheck));
  }

  #checkAfter(delayMs: number, check: () => Promise<void> | void): void {
    this.#checkTimer?.cancel();
    if (this.#isStopped) return;
    const run = async (): Promise<void> => {
      try {
        await check();
      } catch (reason) {
        this.retry(reason);
      }
    };
    this.#checkTimer = this.clock.after(delayMs, () => void run());
  }

  async #check(atMs: number, isLastCheck: boolean): Promise<void> {
    // After a long pause of this process, another one may have taken the partition and run the tick.
    if (this.schedule.isConsuming() && this.clock.nowMs() < atMs + TIMER_SLACK_MS) {
      if (isLastCheck && this.schedule.wasReceived !== undefined) this.#expect(atMs);
      if (!this.schedule.wasSent(atMs)) await this.schedule.send(atMs);
    }
    this.#watch(Math.max(this.clock.nowMs(), isLastCheck ? atMs : 0));
  }

  async #retry(): Promise<void> {
    const atMs = this.schedule.next(this.clock.nowMs());
    if (atMs !== undefined) await this.#check(atMs, false);
  }

  /** Sends the tick again if it does not arrive although this process consumes before and after its time. */
  #expect(atMs: number): void {
    this.#lateTimer?.cancel(); // With a short period the next tick replaces the lost one.
    this.#lateTimer = this.clock.after(LEAD_MS + LATE_MS, () => {
      const { schedule } = this;
      if (!schedule.isConsuming() || schedule.wasReceived?.(atMs) === true) return;
      schedule.send(atMs).catch((reason: unknown) => schedule.failed(reason));
    });
  }
}
