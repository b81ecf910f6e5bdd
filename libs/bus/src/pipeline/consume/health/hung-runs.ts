import type { Clock, Timer } from '@trunkline/kernel';
import type { Delivery } from '../../../core/engine.js';
import { remainingWork } from '../../../core/messages/early-responses.js';
import { positionOf } from '../../../core/messages/log-position.js';
import type { DeliveredMessage } from '../../../core/messages/message.js';
import type { ConsumerSpec } from '../consumer-spec.js';
import type { FailureLog } from './failure-log.js';
import { REACTION_MS, overdueAtMs } from '../delivery/handler-timeout.js';

const CHECK_MS = 1_000;
/** How long a run without `timeoutMs` may take before it is logged. A request's time counts from its abort. */
const LIMITS_MS = { event: 60_000, job: 600_000, request: 5_000 };
/** How long a responder's method may continue after an interceptor has responded, before it is logged. */
const RESPONDED_LIMIT_MS = 60_000;

/** A run that continues after its interceptors have stopped waiting for it. */
interface OutlastingRun {
  /** The monotonic time from which the run counts as overdue: `REACTION_MS` after its interceptors stopped waiting. */
  readonly overdueMs: number;
  /**
   * Whether the run's signal was aborted. That is not so if the interceptors ended without an error, for example with a
   * fallback value.
   */
  readonly isAborted: boolean;
}

/** Finds the runs of one handler that seem never to end, and logs each once. One timer serves them all. */
export class HungRuns {
  readonly #kind: keyof typeof LIMITS_MS;
  readonly #firstSeenMs = new WeakMap<DeliveredMessage, number>();
  readonly #logged = new WeakSet<DeliveredMessage>();
  readonly #outlasting = new Map<DeliveredMessage, OutlastingRun>();
  #timer: Timer | undefined;
  #delayMs = Infinity;

  constructor(
    private readonly clock: Clock,
    { isWork, isRedelivered }: Pick<ConsumerSpec, 'isWork' | 'isRedelivered'>,
    private readonly running: Iterable<DeliveredMessage>,
    private readonly log: Pick<FailureLog, 'hung'>,
  ) {
    this.#kind = isWork === true ? 'job' : isRedelivered === true ? 'event' : 'request';
  }

  /** For health: names a logged run that has still not ended. */
  get notice(): string | undefined {
    for (const message of this.running) {
      if (!this.#logged.has(message)) continue;
      return `the handler of ${positionOf(message.delivery)} is still running after ${this.#limitOf(message)}`;
    }
    return undefined;
  }

  /** For health: describes the oldest run that outlasts its interceptors. */
  get problem(): string | undefined {
    const [oldest] = this.#outlasting;
    if (oldest === undefined || this.clock.monotonicMs() < oldest[1].overdueMs) return undefined;
    const [{ delivery }, run] = oldest;
    return `the handler of ${positionOf(delivery)} outlasted its interceptors' timeout and is still running; ${remedyFor(run)}`;
  }

  /** Call when a run starts. */
  watch(message: DeliveredMessage): void {
    message.onOverdue = this.#onOverdue;
    if (this.#delayMs > CHECK_MS) this.#schedule(CHECK_MS);
  }

  readonly #onOverdue = (message: DeliveredMessage, ended: Promise<unknown>, isAborted: boolean): void => {
    const overdueMs = this.#outlasting.get(message)?.overdueMs ?? this.clock.monotonicMs() + REACTION_MS;
    this.#outlasting.set(message, { overdueMs, isAborted });
    void ended.then(() => this.#outlasting.delete(message));
    this.watch(message);
  };

  /**
   * When a run counts as timed out, by its `timeoutMs` or by that of its interceptors. The interceptors count only if
   * they aborted the run, because otherwise it may still succeed.
   */
  #timedOutAtMs(message: DeliveredMessage): number {
    const run = this.#outlasting.get(message);
    return Math.min(run?.isAborted === true ? run.overdueMs : Infinity, overdueAtMs(message.delivery) ?? Infinity);
  }

  /**
   * Whether a delivery's run has timed out, so that the engine may hand its partition over without waiting for it. Runs
   * are matched by position, because the engine may have delivered a copy of the object that it passes here.
   */
  readonly hasTimedOut = ({ channel, partition, offset, insertion }: Delivery): boolean => {
    const nowMs = this.clock.monotonicMs();
    const runs = [...this.running].filter(
      ({ delivery: run }) =>
        run.offset === offset && run.partition === partition && run.channel === channel && run.insertion === insertion,
    );
    const isTimedOut = (run: DeliveredMessage): boolean => nowMs >= this.#timedOutAtMs(run);
    // A message that waits in a batch is stuck if any run has timed out, because that run may never free its slot.
    const isStuck = (run: DeliveredMessage): boolean =>
      run.awaitsBatch ? [...this.running].some(isTimedOut) : isTimedOut(run);
    // A message can have several runs here, if an abandoned one has not returned yet. All of them must be stuck.
    return runs.length > 0 && runs.every(isStuck);
  };

  close(): void {
    this.#timer?.cancel();
  }

  #schedule(delayMs: number): void {
    this.#timer?.cancel();
    this.#delayMs = delayMs;
    if (delayMs < Infinity) this.#timer = this.clock.after(delayMs, () => this.#check());
  }

  #check(): void {
    const nowMs = this.clock.monotonicMs();
    let delayMs = Infinity;
    for (const message of this.running) {
      if (this.#logged.has(message)) continue;
      const remainingMs = this.#hungAtMs(message, nowMs) - nowMs;
      // A run without a limit is checked again too, because it may yet be aborted or start its timeout. The interval
      // doubles, so that a stream that is open for days costs few checks.
      if (remainingMs > 0) delayMs = Math.min(delayMs, remainingMs, 2 * this.#delayMs);
      else this.#report(message);
    }
    this.#schedule(Math.max(CHECK_MS, delayMs));
  }

  #hungAtMs(message: DeliveredMessage, nowMs: number): number {
    if (message.awaitsBatch) return Infinity;
    const hasResponded = remainingWork(message.delivery) !== undefined;
    if (this.#kind === 'request' && !message.isAborted && !hasResponded) return Infinity;
    if (!this.#firstSeenMs.has(message)) this.#firstSeenMs.set(message, nowMs);
    const limitMs = hasResponded ? RESPONDED_LIMIT_MS : LIMITS_MS[this.#kind];
    const timedOutMs = this.#outlasting.get(message)?.overdueMs ?? overdueAtMs(message.delivery);
    return timedOutMs ?? this.#firstSeenMs.get(message)! + limitMs;
  }

  #report(message: DeliveredMessage): void {
    this.#logged.add(message);
    this.log.hung(message, this.#limitOf(message));
  }

  /** The limit that a hung run has passed, and the remedy. */
  #limitOf(message: DeliveredMessage): string {
    const { delivery } = message;
    const remedy = 'the handler must observe message.signal';
    const outlasting = this.#outlasting.get(message);
    if (outlasting !== undefined) return `its interceptors' timeout; ${remedyFor(outlasting)}`;
    if (remainingWork(delivery) !== undefined)
      return `${RESPONDED_LIMIT_MS / 1_000} s, although its interceptors have ended; it keeps its slot until its method returns`;
    if (this.#kind === 'request') return `its caller stopped waiting; ${remedy}`;
    if (overdueAtMs(delivery) !== undefined) return `its timeoutMs; ${remedy}`;
    return `${LIMITS_MS[this.#kind] / 1_000} s; set timeoutMs to the longest time that it may take`;
  }
}

function remedyFor({ isAborted }: OutlastingRun): string {
  return isAborted ? 'it must observe message.signal' : 'they have not failed, so only timeoutMs aborts its signal';
}
