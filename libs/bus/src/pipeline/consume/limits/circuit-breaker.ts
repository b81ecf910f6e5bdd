import type { Timer, Clock } from '@trunkline/kernel';
import type { BusContext } from '../../../core/context.js';
import { RedeliverAfter } from '../../../core/errors/engine-errors.js';
import type { Delivery } from '../../../core/engine.js';
import { errorSummary } from '../../../core/errors/error-text.js';
import type { BreakerState } from '../../../core/monitoring/health.js';
import type { DeliveredMessage } from '../../../core/messages/message.js';
import { retryDelayMs } from '../../../core/options/retry.js';
import { positionOf } from '../../../core/messages/log-position.js';
import type { BreakerPolicy } from './breaker-policy.js';
import type { Handle, Handler } from '../delivery/intercepted-handler.js';

/** The number of failing messages that are remembered. The one that failed longest ago is dropped first. */
const FAILED_MESSAGES_MAX = 10_000;
/**
 * A message that still fails after this many others have succeeded does not count towards a streak, or a few poison
 * messages would keep the breaker open. Fewer successes may be a dependency that recovered briefly.
 */
const POISON_SUCCESSES = 10;

/**
 * A message that fails while the breaker is not closed is redelivered after the breaker's wait times this factor. The
 * next probe is therefore another message, if there is one.
 */
const PROBE_DELAY_FACTOR = 1.5;
/**
 * A half-open breaker closes if no message arrives for a while. This much is added to that wait, as the time to fetch a
 * message.
 */
const FETCH_MS = 5_000;

export interface BreakerDependencies extends Pick<BusContext, 'clock' | 'random' | 'logger'> {
  readonly handlerName: string;
  /** Stops or resumes the deliveries to the handler. */
  readonly setPaused: (isPaused: boolean) => void;
}

interface Run {
  /** Numbers the runs in the order of their starts. */
  readonly sequence: number;
  /**
   * False if an interceptor has skipped the handler, as for a duplicate. Such a success does not show that the
   * handler's dependency works.
   */
  hasReachedHandler: boolean;
}

/**
 * Pauses a handler after consecutive failures, and then lets one message at a time run as a probe, until one succeeds.
 * The breaker also decides which failures use an attempt. While it is open, no failure does. While it is closed, a
 * message's last attempt is used only if {@link FailureHistory} blames the message and not an outage.
 */
export class CircuitBreaker {
  readonly #history: FailureHistory;
  readonly #runs = new Map<Delivery, Run>();
  /** Functions that redeliver the messages that the engine delivered before the pause took effect. */
  readonly #waiting = new Set<() => void>();
  #state: BreakerState = 'closed';
  #sequence = 0;
  #probe: Run | undefined;
  /** How often the breaker has opened since it was last closed. */
  #openings = 0;
  #waitMs = 0;
  #lastError = '';
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(
    private readonly policy: BreakerPolicy,
    private readonly deps: BreakerDependencies,
  ) {
    this.#history = new FailureHistory(deps.clock);
  }

  get state(): BreakerState {
    return this.#state;
  }

  /** For health: why the handler is not consuming normally. */
  get problem(): string | undefined {
    if (this.#state === 'closed') return undefined;
    return `its circuit breaker is ${this.#state} after ${this.#history.streak} consecutive failures; last error: ${this.#lastError}`;
  }

  /** Wraps the handler, inside its interceptors. */
  wrap(handler: Handler): Handler {
    return (payload: unknown, message: DeliveredMessage) => {
      const run = this.#runs.get(message.delivery);
      if (run !== undefined) run.hasReachedHandler = true;
      return (handler as Handle)(payload, message);
    };
  }

  /** Returns undefined if the delivery may run now, and otherwise the error to reject it with. Call `end` in both cases. */
  admit(delivery: Delivery): RedeliverAfter | undefined {
    if (this.#isBlocking)
      return new RedeliverAfter(this.#waitMs, { until: (redeliver) => this.#wait(redeliver), postpone: () => 0 });
    const run = { sequence: ++this.#sequence, hasReachedHandler: false };
    this.#runs.set(delivery, run);
    if (this.#state === 'closed') return undefined;
    this.#probe = run;
    this.#timer?.cancel();
    this.deps.setPaused(true);
    return undefined;
  }

  succeeded(delivery: Delivery): void {
    const run = this.#runs.get(delivery);
    if (run?.hasReachedHandler !== true) return;
    // A run that started before the breaker opened may have used the dependency before the outage.
    if (this.#state !== 'closed' && run !== this.#probe) return;
    this.#history.succeeded(delivery, run.sequence);
    if (run === this.#probe) this.#reset('a probe succeeded');
  }

  /**
   * Records a failure that a retry could fix. Returns the delay of a redelivery that uses no attempt, or undefined if the
   * message's retry policy applies.
   */
  failed(delivery: Delivery, reason: unknown, isLastAttempt: boolean): number | undefined {
    const run = this.#runs.get(delivery);
    if (run === undefined) return undefined;
    const { failures, maxOutageMs, backoff } = this.policy;
    const { isBlamed, failingMs } = this.#history.failed(delivery, run.sequence);
    this.#lastError = errorSummary(reason);
    if (run === this.#probe || (this.#state === 'closed' && this.#history.streak >= failures)) this.#open();
    if (failingMs >= maxOutageMs) return undefined;
    if (this.#state !== 'closed') return Math.ceil(this.#waitMs * PROBE_DELAY_FACTOR);
    return isLastAttempt && !isBlamed ? retryDelayMs(backoff, 1, this.deps.random) : undefined;
  }

  /**
   * Call when a delivery has settled. If it was the probe and neither succeeded nor failed, as when it was rejected or
   * cancelled, the next message becomes the probe immediately.
   */
  end(delivery: Delivery): void {
    const run = this.#runs.get(delivery);
    this.#runs.delete(delivery);
    if (run !== undefined && run === this.#probe) this.#halfOpen();
  }

  /**
   * Call when the handler is closing. The breaker keeps its state, so that failures of the last runs still use no
   * attempts.
   */
  close(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  get #isBlocking(): boolean {
    return this.#state === 'open' || this.#probe !== undefined;
  }

  #open(): void {
    const { handlerName, logger, random } = this.deps;
    this.#openings += 1;
    this.#waitMs = retryDelayMs(this.policy.backoff, this.#openings, random);
    this.#enter('open', this.#waitMs, () => this.#halfOpen());
    if (this.#openings === 1) logger.warn(`${handlerName}: ${this.problem}`);
  }

  /**
   * Lets the next message run as a probe. If none arrives, for example because other processes took them all, nothing
   * is stuck, and the breaker closes after a while.
   */
  #halfOpen(): void {
    const idleMs = this.policy.backoff.maxMs * PROBE_DELAY_FACTOR + FETCH_MS;
    this.#enter('half-open', idleMs, () => this.#reset('no message is waiting'));
  }

  #reset(cause: string): void {
    this.#openings = 0;
    this.#history.endStreak();
    this.deps.logger.info(`${this.deps.handlerName}: its circuit breaker is closed, because ${cause}`);
    this.#enter('closed');
  }

  #enter(state: BreakerState, timeoutMs = 0, onTimeout?: () => void): void {
    this.#state = state;
    this.#probe = undefined;
    this.#timer?.cancel();
    if (this.#isStopped) return;
    this.#timer = onTimeout && this.deps.clock.after(timeoutMs, onTimeout);
    if (state === 'open') return this.deps.setPaused(true);
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    this.deps.setPaused(false);
    for (const redeliver of waiting) redeliver();
  }

  #wait(redeliver: () => void): Timer {
    if (!this.#isBlocking) return this.deps.clock.after(0, redeliver);
    this.#waiting.add(redeliver);
    return { cancel: () => void this.#waiting.delete(redeliver) };
  }
}

interface FailingMessage {
  /**
   * The message is blamed once a run with a higher sequence than this succeeds. Such a run started after the message's
   * first run here, and finished after that run had failed.
   */
  readonly sequence: number;
  readonly firstFailedMs: number;
  /** How many runs of the handler had succeeded when this message first failed. */
  readonly successes: number;
  /** Identifies the streak of consecutive failures in which this message last failed. */
  streakId: number;
}

interface FailureVerdict {
  /** Another message has succeeded since this one first failed, so an outage does not explain its failures. */
  readonly isBlamed: boolean;
  /** How long this message has been failing while no other message succeeded. */
  readonly failingMs: number;
}

/** Distinguishes an outage from a poison message, by the order of one handler's successes and failures in this process. */
class FailureHistory {
  /** The messages that have failed and not yet succeeded, by `channel/partition/offset`. */
  readonly #failing = new Map<string, FailingMessage>();
  #streak = 0;
  #streakId = 0;
  #successes = 0;
  #lastSuccessSequence = 0;
  #lastSuccessMs = -Infinity;

  constructor(private readonly clock: Clock) {}

  /** The number of consecutive failures. A blamed message counts at most once, however often it fails. */
  get streak(): number {
    return this.#streak;
  }

  /** `sequence` orders the runs by their start. */
  succeeded(delivery: Delivery, sequence: number): void {
    this.#lastSuccessSequence = Math.max(this.#lastSuccessSequence, sequence);
    this.#successes += 1;
    this.endStreak();
    if (this.#failing.size === 0) return;
    this.#lastSuccessMs = this.clock.monotonicMs();
    this.#failing.delete(positionOf(delivery));
  }

  failed(delivery: Delivery, sequence: number): FailureVerdict {
    const [position, nowMs] = [positionOf(delivery), this.clock.monotonicMs()];
    const message = this.#failing.get(position) ?? {
      sequence: Math.max(sequence, this.#lastSuccessSequence),
      firstFailedMs: nowMs,
      successes: this.#successes,
      streakId: -1,
    };
    this.#remember(position, message);
    const isBlamed = this.#lastSuccessSequence > message.sequence;
    const isPoison = isBlamed && this.#successes - message.successes >= POISON_SUCCESSES;
    if (!isBlamed || (!isPoison && message.streakId !== this.#streakId)) this.#streak += 1;
    message.streakId = this.#streakId;
    return { isBlamed, failingMs: nowMs - Math.max(message.firstFailedMs, this.#lastSuccessMs) };
  }

  endStreak(): void {
    this.#streak = 0;
    this.#streakId += 1;
  }

  #remember(position: string, message: FailingMessage): void {
    this.#failing.delete(position);
    this.#failing.set(position, message);
    if (this.#failing.size <= FAILED_MESSAGES_MAX) return;
    const [oldest] = this.#failing.keys();
    if (oldest !== undefined) this.#failing.delete(oldest);
  }
}
