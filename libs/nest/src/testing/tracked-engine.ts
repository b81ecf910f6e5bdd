import type { BusEngine, Delivery, OutgoingMessage } from '@trunkline/bus';
import {
  type CallRouting,
  type ChannelSpec,
  type Deliver,
  type DeliveryTransaction,
  type EngineCapabilities,
  type EngineStartOptions,
  type GlobalPermits,
  type JobStore,
  type EngineQueue,
  PublishFailed,
  RedeliverAfter,
  type Subscription,
  type SubscriptionOptions,
  type TrunklineError,
} from '@trunkline/bus/engine';
import { groupOfRedriveChannel } from '@trunkline/bus/internal';
import type { ConsumerTracker } from './consumer-tracker.js';
import type { Chaos } from './chaos.js';
import type { ActivityTracker } from './activity-tracker.js';
import type { StoredWork } from './stored-work.js';

/** What the test bus needs to know besides activity. */
interface EngineHooks {
  /** Called with 1 when the bus starts and with -1 when it closes. */
  readonly onOpenChange: (delta: 1 | -1) => void;
  readonly onStored: (messages: readonly OutgoingMessage[]) => void;
  readonly wrapQueue: (queue: EngineQueue) => EngineQueue;
}

/** The assumed redelivery delay if a rejection specifies none. Any positive value works. */
const DEFAULT_RETRY_DELAY_MS = 100;

/**
 * Wraps the engine for one bus of a test. It reports all traffic to the activity tracker and injects the faults of
 * `Chaos`.
 */
export class TrackedEngine implements BusEngine {
  readonly name: string;
  readonly native?: () => object;

  constructor(
    readonly inner: BusEngine,
    readonly activity: ActivityTracker,
    readonly chaos: Chaos,
    readonly hooks: EngineHooks,
  ) {
    this.name = inner.name;
    if (inner.native !== undefined) this.native = inner.native.bind(inner);
  }

  get capabilities(): EngineCapabilities {
    const { capabilities } = this.inner;
    const { jobs, calls, permits } = capabilities;
    return {
      ...capabilities,
      createsExternalChannels: true,
      ...(jobs !== undefined && { jobs: this.#trackedStore(jobs) }),
      ...(permits !== undefined && { permits: this.#trackedPermits(permits) }),
      ...(calls !== undefined && { calls: this.#trackedRouting(calls) }),
    };
  }

  async start(options: EngineStartOptions = {}): Promise<void> {
    this.hooks.onOpenChange(1);
    await this.inner.start(options);
  }

  async close(): Promise<void> {
    try {
      await this.inner.close();
    } finally {
      this.hooks.onOpenChange(-1);
    }
  }

  async ensure(channels: readonly ChannelSpec[]): Promise<void> {
    await this.activity.track(
      this.inner.ensure(channels.map((spec) => (spec.isExternal === true ? { ...spec, isExternal: false } : spec))),
    );
  }

  async publish(messages: readonly OutgoingMessage[]): Promise<void> {
    await this.activity.track(this.chaos.send(() => this.#publish(messages)));
  }

  async subscribe(options: SubscriptionOptions, deliver: Deliver): Promise<Subscription> {
    // `RedrivenEvents` tracks the work in a redrive channel.
    const isRedrives = options.channels.some((channel) => groupOfRedriveChannel(channel) !== undefined);
    if (options.mode.kind === 'history' || isRedrives) return await this.inner.subscribe(options, deliver);
    return await this.#subscribe((run) => this.inner.subscribe(options, run), options, deliver);
  }

  #trackedRouting(routing: CallRouting): CallRouting {
    const { activity, chaos } = this;
    return {
      connect: (id, listener) => {
        const link = routing.connect(id, listener);
        return {
          open: (call) => link.open(call),
          close: () => link.close(),
          send: (frame) => {
            activity.events += 1;
            if (frame.kind !== 'request') return link.send(frame);
            const { call, id: requestId } = frame;
            const fail = ({ detail: message }: TrunklineError): void =>
              listener.receive({ kind: 'denied', call, id: requestId, code: 'ENGINE_UNAVAILABLE', message });
            chaos.send(async () => link.send(frame)).catch(fail);
          },
        };
      },
      unroutedMembers: (call, group) => activity.track(routing.unroutedMembers(call, group)),
      intercept: (options, deliver) => {
        const consumer = activity.subscribed(options);
        const inner = routing.intercept?.(options, deliver) ?? deliver;
        return (delivery) => this.#deliver(consumer, delivery, inner);
      },
    };
  }

  #trackedPermits(permits: GlobalPermits): GlobalPermits {
    const { permitSeekers } = this.activity;
    return {
      update: async (update) => {
        const granted = await permits.update(update);
        if (granted > 0) this.activity.events += 1;
        if (granted < update.wanted) permitSeekers.add(update.holderId);
        else permitSeekers.delete(update.holderId);
        return granted;
      },
    };
  }

  #trackedStore(store: JobStore): JobStore {
    const { activity } = this;
    const wrap = (queue: EngineQueue | undefined): EngineQueue | undefined => queue && this.hooks.wrapQueue(queue);
    return {
      open: (spec) => activity.track(store.open(spec)).then(wrap),
      find: (channel) => activity.track(store.find(channel)).then(wrap),
      skipBacklog: (channel) => activity.track(store.skipBacklog(channel)),
      disown: (channel) => activity.track(store.disown(channel)),
      moves: store.moves,
      intercept: (worker) =>
        this.#subscribe(
          (deliver) => store.intercept?.({ ...worker, deliver }) ?? worker.subscribe(worker.options, deliver),
          worker.options,
          worker.deliver,
          worker,
        ),
    };
  }

  async #subscribe(
    subscribe: (deliver: Deliver) => Promise<Subscription>,
    options: SubscriptionOptions,
    deliver: Deliver,
    stored?: StoredWork,
  ): Promise<Subscription> {
    const consumer = this.activity.subscribed(options);
    if (stored !== undefined) consumer.stored.add(stored);
    const subscribing = subscribe((delivery) => this.#deliver(consumer, delivery, deliver));
    return this.#tracked(await this.activity.track(subscribing), consumer, stored);
  }

  /** Messages are counted before the write, because one may be handled before the engine responds. */
  async #publish(messages: readonly OutgoingMessage[]): Promise<void> {
    this.activity.recordWrites(messages);
    try {
      await this.inner.publish(messages);
      this.hooks.onStored(messages);
    } catch (reason) {
      const isLost = (index: number): boolean => !(reason instanceof PublishFailed) || reason.failed.has(index);
      this.activity.recordWrites(
        messages.filter((_, index) => isLost(index)),
        -1,
      );
      this.hooks.onStored(messages.filter((_, index) => !isLost(index)));
      throw reason;
    }
  }

  async #deliver(consumer: ConsumerTracker, delivery: Delivery, deliver: Deliver): Promise<void> {
    const { activity, chaos } = this;
    const { clock } = activity;
    const delayMs = chaos.nextDelayMs();
    if (delayMs > 0) {
      activity.deliveryEnded(consumer, delivery, clock.monotonicMs() + delayMs);
      await new Promise<void>((resolve) => clock.after(delayMs, resolve));
    }
    activity.deliveryStarted(consumer, delivery);
    try {
      if (delivery.transaction === undefined) await chaos.deliver(delivery, deliver);
      else await this.#deliverInTransaction(delivery, delivery.transaction, deliver);
    } catch (reason) {
      // With `parksKey`, a message waits for a handler or a server instead of a permit.
      const awaitsLimit = reason instanceof RedeliverAfter && reason.until !== undefined && !reason.parksKey;
      activity.deliveryEnded(consumer, delivery, clock.monotonicMs() + this.#retryDelayMs(reason), awaitsLimit);
      throw reason;
    }
    activity.deliveryEnded(consumer, delivery);
  }

  /** The sends of a transaction count as written once its handler has succeeded. */
  async #deliverInTransaction(delivery: Delivery, inner: DeliveryTransaction, deliver: Deliver): Promise<void> {
    let sent: OutgoingMessage[] = [];
    const transaction: DeliveryTransaction = {
      clusterId: inner.clusterId,
      publish: async (messages) => {
        await inner.publish(messages);
        sent.push(...messages);
      },
      restart: () => {
        sent = [];
        return inner.restart();
      },
      ...(inner.onOutcome && { onOutcome: inner.onOutcome.bind(inner) }),
    };
    await this.chaos.deliver({ ...delivery, transaction }, deliver);
    this.activity.recordWrites(sent);
  }

  /**
   * A message that waits for a rate-limit permit has no due time. With virtual time, it is ignored until it is
   * redelivered.
   */
  #retryDelayMs(reason: unknown): number {
    if (!(reason instanceof RedeliverAfter)) return DEFAULT_RETRY_DELAY_MS;
    return reason.until !== undefined && this.activity.isVirtualTime ? Infinity : reason.delayMs;
  }

  #tracked(subscription: Subscription, consumer: ConsumerTracker, stored?: StoredWork): Subscription {
    let isConsuming = false;
    const setConsuming = (value: boolean): void => {
      if (value !== isConsuming) consumer.consumers += value ? 1 : -1;
      isConsuming = value;
    };
    setConsuming(true);
    return {
      ended: subscription.ended,
      get isUnfinished() {
        return subscription.isUnfinished === true;
      },
      status: () => subscription.status(),
      pause: () => {
        setConsuming(false);
        subscription.pause();
      },
      resume: () => {
        setConsuming(true);
        subscription.resume();
      },
      ...(subscription.resize !== undefined && { resize: subscription.resize.bind(subscription) }),
      close: async (deadlineMs) => {
        setConsuming(false);
        await subscription.close(deadlineMs);
        if (stored !== undefined) consumer.stored.delete(stored);
        this.activity.unsubscribed(consumer);
      },
    };
  }
}
