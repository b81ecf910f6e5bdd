import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import type { Delivery, OutgoingMessage } from '@trunkline/bus';
import type { SubscriptionOptions } from '@trunkline/bus/engine';
import type { Clock } from '@trunkline/kernel';
import { ConsumerTracker } from './consumer-tracker.js';
import { RedrivenEvents } from './redriven-events.js';
import { hasUnfinishedJobs } from './stored-work.js';

/** The number of event-loop ticks without activity after which no more is expected. */
const IDLE_TICKS = 4;
/** After this many ticks without activity, poll once per millisecond: the awaited work is outside this process. */
const BUSY_TICKS = 50;

/**
 * Tracks the work that the buses of a test have caused and how much of it has finished. `TrackedEngine` reports to it.
 */
export class ActivityTracker {
  /** Incremented on every activity. */
  events = 0;
  #sending = 0;
  /** The handlers that wait for a permit of their `globalConcurrency`. */
  readonly permitSeekers = new Set<string>();
  readonly #written = new Map<string, number>();
  readonly #redriven = new RedrivenEvents();
  readonly #groups = new Map<string, ConsumerTracker>();
  readonly #ungrouped = new Set<ConsumerTracker>();

  /** With `isVirtualTime`, the test advances the clock, so work that waits for the clock does not count as pending. */
  constructor(
    readonly clock: Clock,
    readonly isVirtualTime: boolean,
  ) {}

  /** Whether messages wait for permits that no running handler holds. They ask again only when the clock moves. */
  get awaitsPermits(): boolean {
    return this.permitSeekers.size > 0 && this.running().length === 0;
  }

  /** Counts an engine operation as pending until it settles. */
  async track<T>(operation: Promise<T>): Promise<T> {
    this.#sending += 1;
    try {
      return await operation;
    } finally {
      this.#sending -= 1;
      this.events += 1;
    }
  }

  /** Records written messages. `delta` is -1 to undo that for messages that the engine rejected. */
  recordWrites(messages: Iterable<OutgoingMessage>, delta: 1 | -1 = 1): void {
    for (const message of messages) {
      const { channel, partition } = message;
      this.#redriven.recordWrite(message, delta);
      this.#written.set(channel, (this.#written.get(channel) ?? 0) + delta);
      for (const consumer of this.consumers())
        if (consumer.consumes(channel, partition)) consumer.unacknowledged += delta;
    }
    this.events += 1;
  }

  /** Records a new subscription and returns the tracker of its group. */
  subscribed({ channels, mode, from }: SubscriptionOptions): ConsumerTracker {
    if (mode.kind !== 'group') {
      const subscriber = new ConsumerTracker(channels.join(', '), channels, mode.partition);
      this.#ungrouped.add(subscriber);
      return subscriber;
    }
    let group = this.#groups.get(mode.group);
    if (group === undefined) {
      group = new ConsumerTracker(mode.group, channels);
      this.#groups.set(mode.group, group);
      if (from === 'earliest')
        group.unacknowledged = channels.reduce((sum, channel) => sum + (this.#written.get(channel) ?? 0), 0);
    }
    return group;
  }

  /** Records a closed subscription. A subscriber without a group is forgotten, while a group keeps its backlog. */
  unsubscribed(consumer: ConsumerTracker): void {
    this.#ungrouped.delete(consumer);
    this.events += 1;
  }

  /** Records the start of a delivery. */
  deliveryStarted(consumer: ConsumerTracker, delivery: Delivery): void {
    consumer.deliveryStarted(delivery);
    this.events += 1;
  }

  deliveryEnded(consumer: ConsumerTracker, delivery: Delivery, retryAtMs?: number, awaitsLimit?: boolean): void {
    consumer.deliveryEnded(delivery, retryAtMs, awaitsLimit);
    this.events += 1;
  }

  /** The names of the groups that consume a channel. */
  groupsOf(channel: string): readonly string[] {
    return [...this.#groups.values()].filter((group) => group.consumes(channel)).map(({ name }) => name);
  }

  /** The deliveries that handlers are running now. */
  running(): readonly Delivery[] {
    return this.consumers().flatMap((consumer) => consumer.running());
  }

  /** Describes the unfinished work. */
  describePending(): readonly string[] {
    const sending = this.#sending === 0 ? [] : [`${this.#sending} sends are waiting for the engine`];
    const nowMs = this.clock.monotonicMs();
    const redriven = this.isVirtualTime ? [] : this.#redriven.describePending((group) => this.#isConsuming(group));
    return [
      ...sending,
      ...redriven,
      ...this.consumers().flatMap((consumer) => consumer.describePending(nowMs, this.isVirtualTime)),
    ];
  }

  /** Describes the unfinished jobs of the engine's job store. With virtual time, all of them wait for the clock. */
  async describeStoredJobs(): Promise<readonly string[]> {
    if (this.isVirtualTime) return [];
    const lines = [...this.#groups.values()].map(async ({ name, stored, consumers }) => {
      const isPending = consumers > 0 && (await Promise.all([...stored].map(hasUnfinishedJobs))).includes(true);
      return isPending ? [`${name}: jobs are waiting for a handler or a retry`] : [];
    });
    return (await Promise.all(lines)).flat();
  }

  /** The names of the consumers for which an available message waits for a limit. */
  async limitedConsumers(): Promise<readonly string[]> {
    const names = this.consumers().map(async (each) => ((await each.isLimited(this.clock.nowMs())) ? [each.name] : []));
    return (await Promise.all(names)).flat();
  }

  /**
   * Resolves with true once `isDone` has held for several ticks without activity, or with false when `shouldGiveUp`
   * returns true. `shouldGiveUp` receives the number of polls since the last activity.
   */
  async waitUntilIdle(isDone: () => boolean, shouldGiveUp: (polls: number) => boolean): Promise<boolean> {
    let [idleTicks, polls, seen] = [0, 0, this.events];
    while (idleTicks < IDLE_TICKS) {
      await (polls < BUSY_TICKS ? nextTurn() : sleep(1));
      const isUnchanged = this.events === seen;
      seen = this.events;
      polls = isUnchanged ? polls + 1 : 0;
      idleTicks = isUnchanged && isDone() ? idleTicks + 1 : 0;
      if (idleTicks === 0 && shouldGiveUp(polls)) return false;
    }
    return true;
  }

  /** A broadcast subscription does not name its group, whose name starts with that of the topic. */
  #isConsuming(group: string): boolean {
    const isMember = ({ name }: ConsumerTracker): boolean =>
      name === group || (group.endsWith('.broadcast') && group.startsWith(`${name}.`));
    return this.consumers().some((consumer) => consumer.consumers > 0 && isMember(consumer));
  }

  private consumers(): readonly ConsumerTracker[] {
    return [...this.#groups.values(), ...this.#ungrouped];
  }
}
