import { type Clock, type Timer, ExponentialBackoff, sleep } from '@trunkline/kernel';
import type { BusContext } from '../../core/context.js';
import type {
  Deliver,
  Subscription,
  SubscriptionCapacity,
  SubscriptionOptions,
  SubscriptionStatus,
} from '../../core/engine.js';
import { errorMessage } from '../../core/errors/thrown-value.js';
import { subscribeTo } from '../../core/waiting.js';

/** A member rejoins this long after the last request to leave, in case the process that moves the group has crashed. */
const LEAVE_MS = 10_000;
/**
 * After a resume, a member that is still rejoining reports `running` for this long, as in an ordinary rebalance. Later
 * it reports `starting`.
 */
const REBALANCE_MS = 5_000;
const REJOIN_BACKOFF = { initialMs: 200, maxMs: 5_000 };

/** Subscribes to the engine. A member of a group of subscribers, which can be moved, gets a {@link RejoiningSubscription}. */
export async function subscribe(
  { engine, clock }: Pick<BusContext, 'engine' | 'clock'>,
  options: SubscriptionOptions,
  deliver: Deliver,
): Promise<Subscription> {
  const first = await subscribeTo(engine, options, deliver);
  const { isEvents = false, mode, paused = false } = options;
  if (!isEvents || mode.kind !== 'group') return first;
  return new RejoiningSubscription(clock, first, paused, (signal) =>
    subscribeTo(engine, { ...options, paused: true, signal }, deliver),
  );
}

/** A subscription that can leave its paused group for a while, so that the group's positions can be changed. */
export class RejoiningSubscription implements Subscription {
  /** Absent if the engine's subscriptions cannot be resized. */
  readonly resize?: (capacity: SubscriptionCapacity) => void;
  #current: Subscription | undefined;
  /** Set when the member leaves its group. Resolves when the member has rejoined, or this subscription is closed. */
  #absence: Promise<void> | undefined;
  #leaveTimer: Timer | undefined;
  #endLeave: () => void = () => {};
  #resumedMs = 0;
  #capacity: SubscriptionCapacity | undefined;
  #error: string | undefined;
  readonly #closed = new AbortController();
  #end: () => void = () => {};
  readonly ended = new Promise<void>((resolve) => (this.#end = resolve));

  /** `subscribePaused` joins the group again. */
  constructor(
    private readonly clock: Clock,
    first: Subscription,
    private isPaused: boolean,
    private readonly subscribePaused: (signal: AbortSignal) => Promise<Subscription>,
  ) {
    this.#current = first;
    if (first.resize !== undefined) this.resize = (capacity) => this.#resize(capacity);
  }

  get hasLeft(): boolean {
    return this.#current === undefined;
  }

  /**
   * Commits and leaves the group, or stays away for longer if it has left already. The subscription must be paused,
   * with nothing running.
   */
  leave(): void {
    if (this.#closed.signal.aborted) return;
    this.#leaveTimer?.cancel();
    this.#leaveTimer = this.clock.after(LEAVE_MS, () => this.rejoin());
    if (this.#current !== undefined) this.#absence = this.#leaveAndRejoin(this.#current);
  }

  rejoin(): void {
    this.#leaveTimer?.cancel();
    this.#endLeave();
  }

  status(): SubscriptionStatus {
    if (this.#current !== undefined) return this.#current.status();
    const idle = { inFlight: 0, assigned: [] };
    if (this.#closed.signal.aborted) return { ...idle, state: 'closed' };
    if (this.#error !== undefined)
      return { ...idle, state: 'failed', reason: `cannot rejoin its group: ${this.#error}` };
    if (this.isPaused) return { ...idle, state: 'paused', notice: 'its group is being moved' };
    const state = this.clock.monotonicMs() - this.#resumedMs < REBALANCE_MS ? 'running' : 'starting';
    return { ...idle, state, notice: 'it is rejoining its group' };
  }

  pause(): void {
    this.isPaused = true;
    this.#current?.pause();
  }

  resume(): void {
    if (this.isPaused) this.#resumedMs = this.clock.monotonicMs();
    this.isPaused = false;
    this.#current?.resume();
    this.rejoin();
  }

  #resize(capacity: SubscriptionCapacity): void {
    this.#capacity = capacity;
    this.#current?.resize?.(capacity);
  }

  handOver(): void {
    this.#current?.handOver?.();
  }

  async close(deadlineMs: number): Promise<void> {
    this.#closed.abort();
    this.rejoin();
    if (this.hasLeft) await this.#absence;
    await this.#current?.close(deadlineMs);
    this.#end();
  }

  async #leaveAndRejoin(member: Subscription): Promise<void> {
    const { signal } = this.#closed;
    const mayRejoin = new Promise<void>((resolve) => (this.#endLeave = resolve));
    this.#current = undefined;
    await member.close(0).catch(() => {}); // The membership then expires.
    await mayRejoin;
    const backoff = new ExponentialBackoff(REJOIN_BACKOFF);
    while (!signal.aborted) {
      try {
        return this.#rejoined(await this.subscribePaused(signal));
      } catch (reason) {
        this.#error = errorMessage(reason);
        await sleep(this.clock, backoff.next(), signal);
      }
    }
  }

  #rejoined(member: Subscription): void {
    this.#current = member;
    this.#error = undefined;
    if (this.#capacity !== undefined) member.resize?.(this.#capacity);
    if (!this.isPaused && !this.#closed.signal.aborted) member.resume();
  }
}
