import type { Clock, Logger } from '@trunkline/kernel';
import type { BusEngine } from '../engine.js';
import { SHUTDOWN_WAIT_MS } from '../options/run-times.js';
import { waitAtMost } from '../waiting.js';

/** The time for sends and acknowledgements after the wait for runs, and after slow hooks. */
export const FLUSH_MS = 2_500;
/** The total time for steps whose failure loses nothing, such as leaving groups. */
const CLEANUP_MS = 7_000;
const CLEANUP_MS_MIN = 300;
const POLL_MS = 50;
/** For an engine that does not state one. */
const DELIVERY_TIMEOUT_MS = 30_000;
/** An outage counts as current for this long after it was last seen. */
const OUTAGE_MS = 1_000;

/** A call of `awaitAcks` that has not ended. Two calls can have the same name. */
interface AckWait {
  readonly name: string;
}

/** The one time limit of a shutdown. Only pending runs, sends and acknowledgements may use all of it. */
export class ShutdownDeadline {
  readonly #pending = new Set<() => boolean>();
  readonly #ackWaits = new Set<AckWait>();
  #atMs: number | undefined;
  #cleanupMs = CLEANUP_MS;
  #polledMs = -Infinity;
  #outageSeenMs = -Infinity;
  #hasEnded = false;

  constructor(private readonly deps: { readonly engine: BusEngine; readonly clock: Clock; readonly logger: Logger }) {}

  get hasStarted(): boolean {
    return this.#atMs !== undefined;
  }

  get remainingMs(): number {
    return this.#hasEnded || this.#atMs === undefined ? 0 : this.#atMs - this.deps.clock.monotonicMs();
  }

  /** How long a send may take while the server responds. */
  get deliveryTimeoutMs(): number {
    const { deliveryTimeoutMs, setUpTimeouts } = this.deps.engine.capabilities;
    return setUpTimeouts?.deliveryMs || deliveryTimeoutMs || DELIVERY_TIMEOUT_MS;
  }

  /** Only the first call has an effect. `elapsedMs` is how long the application has been shutting down. */
  start(elapsedMs = 0): void {
    const waitMs = Math.max(SHUTDOWN_WAIT_MS, this.deps.engine.capabilities.deliveryTimeoutMs ?? 0);
    this.#atMs ??= this.deps.clock.monotonicMs() - elapsedMs + waitMs + FLUSH_MS;
  }

  /** Leaves time to wait for `drainMs` from now, and to flush after that. */
  extend(drainMs: number, flushMs = FLUSH_MS): void {
    if (this.#atMs !== undefined) this.#atMs = Math.max(this.#atMs, this.deps.clock.monotonicMs() + drainMs + flushMs);
  }

  markOutage(): void {
    this.#outageSeenMs = this.deps.clock.monotonicMs();
  }

  /** Leaves time to flush, except in an outage. Cleanup passes the deadline only as far as the hooks already have. */
  extendForFlush(): void {
    if (this.deps.clock.monotonicMs() - this.#outageSeenMs < OUTAGE_MS) return;
    this.#cleanupMs = Math.min(this.#cleanupMs, Math.max(CLEANUP_MS_MIN, Math.abs(this.remainingMs)));
    this.extend(0);
  }

  /** Ends all waits, including later ones, and warns of the acknowledgements that are still awaited. */
  end(): void {
    this.#hasEnded = true;
    // `awaitAcks` may never poll again, because its timer does not keep the process alive.
    for (const wait of this.#ackWaits) this.#giveUpAcks(wait);
  }

  /** Returns the function that removes the condition. */
  addPending(isPending: () => boolean): () => void {
    this.#pending.add(isPending);
    return () => void this.#pending.delete(isPending);
  }

  /** Waits for a step until `reservedMs` before the deadline. Resolves with whether it has settled. */
  async wait(step: Promise<unknown>, reservedMs = 0): Promise<boolean> {
    for (let delayMs = 1; !(await this.poll(step, delayMs)); delayMs = POLL_MS) {
      const nowMs = this.deps.clock.monotonicMs();
      const isIdle = ![...this.#pending].some((isPending) => isPending());
      if (isIdle) this.#cleanupMs -= Math.min(2 * delayMs, nowMs - this.#polledMs);
      else this.#cleanupMs = Math.max(this.#cleanupMs, CLEANUP_MS_MIN);
      this.#polledMs = nowMs;
      if (this.remainingMs <= reservedMs || this.#cleanupMs <= 0) return false;
    }
    return true;
  }

  /** Implements `SubscriptionOptions.awaitAcks`. A handler may also be closed on its own, without a deadline. */
  async awaitAcks(name: string, stored: Promise<boolean>): Promise<void> {
    const { clock } = this.deps;
    const wait = { name };
    this.#ackWaits.add(wait);
    const sinceMs = clock.monotonicMs();
    const hasTime = (): boolean =>
      Number.isFinite(this.#atMs)
        ? this.remainingMs > 0 || clock.monotonicMs() < sinceMs + FLUSH_MS
        : clock.monotonicMs() < sinceMs + SHUTDOWN_WAIT_MS;
    const remove = this.addPending(() => true);
    let hasSettled = false;
    while (!hasSettled && !this.#hasEnded && hasTime()) hasSettled = await this.poll(stored, POLL_MS);
    remove();
    if (hasSettled && (await stored)) this.#ackWaits.delete(wait);
    else this.#giveUpAcks(wait);
  }

  /** Closes an engine, which drops its connections when the wait ends. */
  async close(engine: BusEngine): Promise<void> {
    const abort = new AbortController();
    const closed = engine.close({ signal: abort.signal, timeoutMs: Math.max(0, this.remainingMs) });
    if (!(await this.wait(closed))) abort.abort();
    await closed;
  }

  /** Like `waitAtMost`. A handler that blocks the event loop must not use up the time for its acknowledgement. */
  async poll(step: Promise<unknown>, delayMs: number): Promise<boolean> {
    const { clock } = this.deps;
    const dueMs = clock.monotonicMs() + delayMs;
    const hasSettled = await waitAtMost(clock, delayMs, step);
    if (clock.monotonicMs() - dueMs > FLUSH_MS / 2) this.extend(0);
    return hasSettled;
  }

  #giveUpAcks(wait: AckWait): void {
    if (!this.#ackWaits.delete(wait)) return;
    this.deps.logger.warn(`${wait.name}: gave up acknowledging finished messages while closing; they may run again`);
  }
}
