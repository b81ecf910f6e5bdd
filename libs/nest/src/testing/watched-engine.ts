import {
  type ChannelSpec,
  type Deliver,
  type Delivery,
  type Engine,
  type EngineStartOptions,
  type GlobalRate,
  type OutgoingMessage,
  PublishFailed,
  type RatePlace,
  RedeliverAfter,
  type Subscription,
  type SubscriptionOptions,
} from '@trunkline/bus';
import type { Audience } from './audience.js';
import type { Chaos } from './chaos.js';
import type { Ledger } from './ledger.js';

/** The engine's own pause when a rejection names none, ms; any time after now will do. */
const PAUSE_MS = 100;

/** An engine as one bus of a test sees it: all that passes is counted, and may go wrong on purpose. */
export class WatchedEngine implements Engine {
  readonly name: string;
  readonly features: Engine['features'];
  readonly messageBytesMax: number;
  readonly emptyGroupMs?: number;
  readonly native?: () => object;
  readonly takePlace?: (rate: GlobalRate) => Promise<RatePlace>;

  /** `opened` is told 1 when its bus starts, and -1 when it is closed. */
  constructor(
    readonly inner: Engine,
    readonly ledger: Ledger,
    readonly chaos: Chaos,
    readonly opened: (by: 1 | -1) => void,
  ) {
    this.name = inner.name;
    this.features = inner.features;
    this.messageBytesMax = inner.messageBytesMax;
    if (inner.emptyGroupMs !== undefined) this.emptyGroupMs = inner.emptyGroupMs;
    if (inner.native !== undefined) this.native = inner.native.bind(inner);
    if (inner.takePlace !== undefined) this.takePlace = inner.takePlace.bind(inner);
  }

  async start(options: EngineStartOptions = {}): Promise<void> {
    this.opened(1);
    await this.inner.start(options);
  }

  async close(): Promise<void> {
    try {
      await this.inner.close();
    } finally {
      this.opened(-1);
    }
  }

  async ensure(channels: readonly ChannelSpec[]): Promise<void> {
    await this.ledger.during(this.inner.ensure(channels));
  }

  async lag(channel: string, group: string): Promise<number> {
    return await this.inner.lag(channel, group);
  }

  async members(channel: string, group: string): Promise<number> {
    return await this.inner.members(channel, group);
  }

  async publish(messages: readonly OutgoingMessage[]): Promise<void> {
    await this.ledger.during(this.chaos.send(() => this.#publish(messages)));
  }

  async subscribe(options: SubscriptionOptions, deliver: Deliver): Promise<Subscription> {
    if (options.mode.kind === 'history') return await this.inner.subscribe(options, deliver);
    const audience = this.ledger.joined(options);
    const subscribing = this.inner.subscribe(options, (delivery) => this.#deliver(audience, delivery, deliver));
    return this.#watched(await this.ledger.during(subscribing), audience);
  }

  /** Counted before it is written: it may be handled before the engine has answered. */
  async #publish(messages: readonly OutgoingMessage[]): Promise<void> {
    this.ledger.wrote(messages);
    try {
      await this.inner.publish(messages);
    } catch (reason) {
      const isLost = (index: number): boolean => !(reason instanceof PublishFailed) || reason.failed.has(index);
      this.ledger.wrote(
        messages.filter((_, index) => isLost(index)),
        -1,
      );
      throw reason;
    }
  }

  async #deliver(audience: Audience, delivery: Delivery, deliver: Deliver): Promise<void> {
    const { ledger, chaos } = this;
    const { clock } = ledger;
    const lateMs = chaos.lateMs();
    if (lateMs > 0) {
      ledger.ended(audience, delivery, clock.monotonicMs() + lateMs);
      await new Promise<void>((resolve) => clock.after(lateMs, resolve));
    }
    ledger.began(audience, delivery);
    try {
      await chaos.deliver(delivery, deliver);
    } catch (reason) {
      ledger.ended(audience, delivery, clock.monotonicMs() + this.#pauseMs(reason));
      throw reason;
    }
    ledger.ended(audience, delivery);
  }

  /** Who waits for his turn is not due at any time: where time stands still he is left out until he has it. */
  #pauseMs(reason: unknown): number {
    if (!(reason instanceof RedeliverAfter)) return PAUSE_MS;
    return reason.until !== undefined && this.ledger.stands ? Infinity : reason.delayMs;
  }

  #watched(subscription: Subscription, audience: Audience): Subscription {
    let reads = false;
    const read = (now: boolean): void => {
      if (now !== reads) audience.readers += now ? 1 : -1;
      reads = now;
    };
    read(true);
    return {
      ended: subscription.ended,
      status: () => subscription.status(),
      pause: () => {
        read(false);
        subscription.pause();
      },
      resume: () => {
        read(true);
        subscription.resume();
      },
      close: async (deadlineMs) => {
        read(false);
        await subscription.close(deadlineMs);
        this.ledger.left(audience);
      },
    };
  }
}
