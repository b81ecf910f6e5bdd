import { type Clock, type Logger, PERMIT_RENEW_MS, type Timer, afterPendingIo, soon } from '@trunkline/kernel';
import { RedeliverAfter } from '../../../core/errors/engine-errors.js';
import type { Delivery, GlobalConcurrency } from '../../../core/engine.js';
import { TrunklineError } from '../../../core/errors/error.js';
import type { DeliveredMessage } from '../../../core/messages/message.js';
import type { SharedLease } from './shared-lease.js';

/** The messages that a handler is working on. */
export type RunningMessages = Iterable<DeliveredMessage> & { readonly size: number };

export interface ConcurrencyLimiterSize {
  /** The limit for all processes. */
  readonly limit: number;
  /** The limit for this process. */
  readonly concurrency: number;
}

export interface ConcurrencyLimiterOptions {
  readonly handlerName: string;
  readonly holderId: string;
  /** The handler's running messages. Their signals are aborted if the permits' lease ends. */
  readonly running: () => RunningMessages;
  readonly lease: SharedLease;
  /**
   * How long the server keeps this process's permits after a disconnection. Undefined if the subscription aborts the
   * runs before then, so that the limiter need not.
   */
  readonly graceMs: () => number | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
  /**
   * Reports to the engine how many permits this process uses and wants. Resolves with the number of further permits
   * that were granted.
   */
  readonly update: (update: Omit<GlobalConcurrency, 'group'>) => Promise<number>;
}

/**
 * The bounds of the permits' lease, after which the server takes back permits that were not renewed. The broker accepts
 * at most an hour.
 */
const LEASE_MS = { min: 15_000, max: 3_600_000 };
/** While messages wait, the interval between requests doubles from the first value to the second. */
const POLL_MS = { first: 5, max: 100 };
const RETRY_MS = 500;
/** For this long after the engine has granted all that was wanted, a permit passes from one delivery to the next. */
const REUSE_MS = 20;
/** Runs are aborted this long before the grace period of their permits can end. */
const ABORT_MARGIN_MS = 500;

/**
 * Runs each delivery under a permit that is leased from the engine. A permit is soon given back,
 * so that a busy process cannot starve the others. A waiting message uses neither an attempt nor a slot.
 */
export class ConcurrencyLimiter {
  /** Functions that redeliver a waiting message, in arrival order. */
  readonly #waiting = new Set<() => void>();
  #inUse = 0;
  /** Permits that no delivery is using. The next update gives them back. */
  #spare = 0;
  #reuseUntilMs = -Infinity;
  #sequence = 0;
  #pollMs = POLL_MS.first;
  #isUpdating = false;
  #isOutdated = false;
  #isUpdateDue = false;
  #isClosed = false;
  #isRetired = false;
  #timer: Timer | undefined;
  #leaseTimer: Timer | undefined;
  /**
   * Aborts the runs if no update succeeds within the grace period. The server may then consider this process dead, and
   * give its permits to others.
   */
  #graceTimer: Timer | undefined;
  /** When the last successful update was sent. */
  #renewedMs = -Infinity;
  #failure: string | undefined;

  constructor(
    readonly group: string,
    public size: ConcurrencyLimiterSize,
    private readonly options: ConcurrencyLimiterOptions,
  ) {}

  /** For health: why permits cannot be acquired or renewed. */
  readonly problem = (): string | undefined => this.#failure;

  /** Calls `deliver` if a permit is available. Otherwise rejects, so that the message is redelivered when one is. */
  async run(delivery: Delivery, deliver: () => Promise<void>): Promise<void> {
    if (this.#spare === 0) {
      throw new RedeliverAfter(POLL_MS.max, {
        localState: delivery.localState,
        until: (redeliver) => this.#wait(redeliver),
      });
    }
    this.#spare -= 1;
    this.#inUse += 1;
    try {
      await deliver();
    } finally {
      this.#inUse -= 1;
      this.#pollMs = POLL_MS.first;
      if (this.#mayReuse()) this.#reuse();
      else this.#updateSoon();
    }
  }

  /** Acquires no more permits. Those in use are renewed until their deliveries end. */
  close(): void {
    this.#isClosed = true;
    if (this.#spare > 0) void this.#update();
  }

  /**
   * Sends an update to the engine immediately. Call this when the limit has changed, or the running messages were given
   * up.
   */
  refresh(): void {
    this.#reuseUntilMs = -Infinity;
    if (this.#held() + this.#spare + this.#waiting.size > 0) void this.#update();
  }

  /** Call when the limit was removed. All waiting messages are then redelivered. */
  retire(): void {
    this.#isRetired = this.#isClosed = true;
    this.#redeliver(this.#waiting.size);
  }

  /** Whether the permit of a delivery that has just ended may stay here. A handler that is still running needs it itself. */
  #mayReuse(): boolean {
    if (this.#isUpdating || this.#isClosed || this.#held() > this.#inUse) return false;
    return this.options.clock.monotonicMs() < this.#reuseUntilMs;
  }

  /** The engine still counts the permit as held here. Unless a delivery takes it soon, an update gives it back. */
  #reuse(): void {
    this.#spare += 1;
    if (this.#spare === 1) this.#updateIn(POLL_MS.first);
    this.#redeliver(1);
  }

  /** Redelivers the messages that have waited longest. */
  #redeliver(count: number): void {
    for (const redeliver of this.#waiting) {
      if (count-- === 0) break;
      this.#waiting.delete(redeliver);
      redeliver();
    }
  }

  /**
   * The number of permits to report as in use. Deliveries that started before the limit was set count too, although
   * they took no permit.
   */
  #held(): number {
    return this.#isRetired ? this.#inUse : Math.max(this.#inUse, this.options.running().size);
  }

  /**
   * The lease to request for the permits. It is long enough for a handler that blocks the event loop for its whole
   * `leaseMs`, starting just before a renewal. Once the runs have been given up, the shortest lease is used.
   */
  #leaseMs(): number {
    if (this.#hasGivenUp()) return LEASE_MS.min;
    return Math.max(LEASE_MS.min, Math.min(LEASE_MS.max, this.options.lease.effectiveMs + 2 * PERMIT_RENEW_MS));
  }

  /**
   * Whether the handler has closed and given up all its runs. Those runs may continue after the bus has disconnected,
   * so their permits must not end with the connection.
   */
  #hasGivenUp(): boolean {
    return this.#isClosed && [...this.options.running()].every(({ isAbandoned }) => isAbandoned);
  }

  #wanted(): number {
    if (this.#isClosed) return 0;
    return Math.max(0, Math.min(this.#waiting.size, this.size.concurrency - this.#held()));
  }

  #wait(redeliver: () => void): Timer {
    if (this.#isRetired) return this.options.clock.after(0, redeliver);
    this.#waiting.add(redeliver);
    if (this.#waiting.size === 1) this.#updateSoon();
    return { cancel: () => void this.#waiting.delete(redeliver) };
  }

  /**
   * Lets the deliveries that end or start to wait together share one request. While there are spare permits, that
   * request would take them from the messages that they were granted for, and a timer for the next one is already set.
   */
  #updateSoon(): void {
    if (this.#isUpdateDue) return;
    this.#isUpdateDue = true;
    soon(() => {
      this.#isUpdateDue = false;
      if (this.#spare === 0) void this.#update();
    });
  }

  #updateIn(delayMs: number): void {
    this.#timer?.cancel();
    this.#timer = this.options.clock.after(delayMs, () => void this.#update());
  }

  /** Sends the current state, one request at a time. Never rejects. */
  async #update(): Promise<void> {
    this.#isOutdated = this.#isUpdating;
    if (this.#isUpdating) return;
    const [{ holderId, clock, update }, { limit }] = [this.options, this.size];
    this.#timer?.cancel();
    this.#isUpdating = true;
    this.#spare = 0;
    const leaseMs = this.#leaseMs();
    const sentMs = clock.monotonicMs();
    const state = {
      sequence: this.#sequence++,
      inUse: this.#held(),
      wanted: this.#wanted(),
      endsWithProcess: !this.#hasGivenUp(),
    };
    if (state.inUse > 0) this.#watchGracePeriod(sentMs);
    try {
      this.#onGranted(await update({ holderId, limit, leaseMs, ...state }), state.wanted, sentMs + leaseMs);
      this.#renewedMs = sentMs;
    } catch (reason) {
      this.#onFailed(reason);
    }
    this.#isUpdating = false;
    this.#scheduleUpdate();
  }

  #watchGracePeriod(nowMs: number): void {
    if (this.#graceTimer !== undefined || this.#leaseTimer === undefined) return;
    const graceMs = this.options.graceMs();
    if (graceMs === undefined) return;
    // A process whose event loop was blocked has kept its connection, so even a late update gets `PERMIT_RENEW_MS` to
    // succeed.
    const delayMs = Math.max(PERMIT_RENEW_MS, this.#renewedMs + graceMs - nowMs) - ABORT_MARGIN_MS;
    this.#graceTimer = afterPendingIo(this.options.clock, delayMs, () => this.#abortRuns(graceMs - ABORT_MARGIN_MS));
  }

  #cancelTimers(): void {
    this.#leaseTimer?.cancel();
    this.#graceTimer?.cancel();
    this.#leaseTimer = this.#graceTimer = undefined;
  }

  #onGranted(granted: number, wanted: number, leaseEndMs: number): void {
    const { clock } = this.options;
    const remainingMs = leaseEndMs - clock.monotonicMs();
    this.#failure = undefined;
    this.#cancelTimers();
    this.#leaseTimer = clock.after(Math.max(0, remainingMs), () => this.#onLeaseEnded(leaseEndMs));
    this.#pollMs = granted > 0 ? POLL_MS.first : Math.min(POLL_MS.max, this.#pollMs * 2);
    this.#spare = remainingMs > 0 ? granted : 0;
    // A smaller grant shows that the permits are scarce, so other processes may be waiting for them.
    if (granted < wanted) this.#reuseUntilMs = -Infinity;
    else if (this.#spare > 0) this.#reuseUntilMs = Math.min(leaseEndMs, clock.monotonicMs() + REUSE_MS);
    this.#redeliver(this.#spare);
  }

  #onFailed(reason: unknown): void {
    const { handlerName, logger } = this.options;
    const failure = `cannot acquire or renew globalConcurrency permits: ${TrunklineError.from(reason, 'ENGINE_UNAVAILABLE').message}`;
    if (this.#failure === undefined && !this.#isClosed) logger.warn(`${handlerName}: ${failure}`);
    this.#failure = failure;
    this.#reuseUntilMs = -Infinity;
  }

  #scheduleUpdate(): void {
    // If a run ended during an outage, the update is retried to return its permit. Otherwise other processes would wait
    // until the lease ends.
    const mustGiveBack = this.#failure !== undefined && this.#leaseTimer !== undefined && !this.#isClosed;
    const isIdle = !mustGiveBack && this.#held() + this.#spare + this.#wanted() === 0;
    if (isIdle) this.#cancelTimers();
    if (this.#failure !== undefined) {
      if (isIdle)
        this.#failure = undefined; // The engine takes the permits back when their lease ends.
      else if (!this.#isClosed || this.#leaseTimer !== undefined) this.#updateIn(RETRY_MS);
    } else if (this.#spare > 0) this.#updateIn(POLL_MS.first);
    else if (this.#isOutdated) void this.#update();
    else if (!isIdle) this.#updateIn(this.#wanted() > 0 ? this.#pollMs : PERMIT_RENEW_MS);
  }

  #onLeaseEnded(dueMs: number): void {
    const { clock } = this.options;
    this.#leaseTimer = undefined;
    this.#spare = 0;
    if (this.#isRetired) return;
    const nowMs = clock.monotonicMs();
    if (nowMs - dueMs > PERMIT_RENEW_MS && this.#failure === undefined) {
      // This timer is late, so the event loop was blocked. The overdue renewal will register the permits again, and
      // gets time to do so.
      this.#leaseTimer = clock.after(PERMIT_RENEW_MS, () => this.#onLeaseEnded(nowMs + PERMIT_RENEW_MS));
      return;
    }
    this.#abortRuns(this.#leaseMs());
  }

  #abortRuns(afterMs: number): void {
    if (this.#isRetired) return;
    const { handlerName, running } = this.options;
    const detail = `${handlerName}: its globalConcurrency permit could not be renewed for ${afterMs} ms`;
    for (const message of running()) message.interrupt(new TrunklineError('ABORTED', detail));
  }
}
