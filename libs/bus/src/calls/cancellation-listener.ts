import { InFlightMap } from '@trunkline/kernel';
import { controlChannel } from '../core/channels.js';
import type { BusContext } from '../core/context.js';
import { lacksFeature } from '../core/deprecated-port/missing-features.js';
import type { Delivery, Subscription, SubscriptionStatus } from '../core/engine.js';
import { HEADER } from '../core/headers.js';
import { headerText } from '../core/message.js';
import { readHistory } from '../engine-kit/read-history.js';

/**
 * Cancellations that arrived before their requests. Past the limit the oldest is dropped, and its request runs
 * needlessly.
 */
const CANCELLED_MAX = 1_000;

/**
 * How far back cancellations are read at start-up. Older requests have expired, unless their timeout is unusually long.
 */
const CATCH_UP_MS = 600_000;

type ListenerDependencies = Pick<BusContext, 'engine' | 'clock'>;

/**
 * Receives cancellations on `<call>.control` for each call that this process responds to. It subscribes in broadcast
 * mode, because a caller does not know which process has its request.
 */
export class CancellationListener {
  readonly #watched = new InFlightMap<string, () => void>();
  readonly #cancelled = new Set<string>();
  readonly #subscriptions = new Set<Subscription>();

  constructor(private readonly deps: ListenerDependencies) {}

  /** Starts listening for these calls. Their control channels must exist. */
  async listen(calls: readonly string[]): Promise<void> {
    if (calls.length === 0) return;
    const channels = calls.map(controlChannel);
    const mode = { kind: 'broadcast' } as const;
    const subscription = await this.deps.engine.subscribe(
      { channels, mode, order: 'none', concurrency: 16, from: 'latest' },
      (delivery) => this.#receive(delivery),
    );
    this.#subscriptions.add(subscription);
    try {
      // A request that was cancelled before this process started must not be run.
      if (!lacksFeature(this.deps.engine, 'replay'))
        await Promise.all(channels.map((channel) => this.#catchUp(channel)));
    } catch (reason) {
      this.#subscriptions.delete(subscription); // A retry subscribes again.
      await subscription.close(0);
      throw reason;
    }
  }

  async #catchUp(channel: string): Promise<void> {
    const since = { timeMs: Math.max(0, this.deps.clock.nowMs() - CATCH_UP_MS) };
    for await (const delivery of readHistory(this.deps, channel, { since })) await this.#receive(delivery);
  }

  /** Calls `cancel` when the request with this id is cancelled. */
  watch(id: string, cancel: () => void): void {
    this.#watched.set(id, cancel);
  }

  forget(id: string): void {
    this.#watched.delete(id);
  }

  /** Whether the cancellation arrived before the request. The check removes the entry. */
  wasCancelled(id: string): boolean {
    return this.#cancelled.size > 0 && this.#cancelled.delete(id);
  }

  /** The status of the first subscription that is not running, if there is one. */
  status(): Pick<SubscriptionStatus, 'state' | 'reason'> {
    const states = [...this.#subscriptions].map((subscription) => subscription.status());
    return states.find(({ state }) => state !== 'running') ?? { state: 'running' };
  }

  async close(): Promise<void> {
    await Promise.all([...this.#subscriptions].map((subscription) => subscription.close(0)));
  }

  #receive({ headers }: Delivery): Promise<void> {
    const id = headerText(headers, HEADER.correlationId);
    if (id !== undefined && id.length <= 128 && headerText(headers, HEADER.frame) === 'cancel') this.#cancel(id);
    return DONE;
  }

  #cancel(id: string): void {
    const cancel = this.#watched.get(id);
    if (cancel !== undefined) return cancel();
    this.#cancelled.add(id);
    if (this.#cancelled.size <= CANCELLED_MAX) return;
    const oldest = this.#cancelled.values().next().value;
    if (oldest !== undefined) this.#cancelled.delete(oldest);
  }
}

const DONE = Promise.resolve();
