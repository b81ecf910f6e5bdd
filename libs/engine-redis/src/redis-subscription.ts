import {
  type AssignedPartition,
  type Deliver,
  type HistoryMode,
  type HistoryPoint,
  HistoryWatch,
  PartitionDispatcher,
  type Subscription,
  type SubscriptionOptions,
  type SubscriptionStatus,
  TrunklineError,
  historyOffset,
} from '@trunkline/bus';
import { asError, sleep } from '@trunkline/kernel';
import type { ChannelAbout } from './channels.js';
import { reportTruncation } from './cursor.js';
import { GroupReaders } from './group-readers.js';
import { type RedisParts, nameOf } from './parts.js';
import { PartitionReader, type Reading } from './reader.js';
import { CURSOR_TIME, ENDS, FIND } from './scripts.js';

const ADD_RETRY_MS = 250;

/** A running subscribe, of a group's member or of a reader of its own. */
export class RedisSubscription implements Subscription {
  readonly #dispatcher: PartitionDispatcher;
  readonly #readers = new Map<string, PartitionReader>();
  readonly #history: HistoryWatch | undefined;
  readonly #abouts = new Map<string, ChannelAbout>();
  #removeGrowthListener: (() => void) | undefined;
  #addError: string | undefined;
  #group: GroupReaders | undefined;
  #state: 'starting' | 'running' | 'paused' | 'closed' = 'starting';
  #closing: Promise<void> | undefined;
  #end: () => void = () => {};
  readonly ended = new Promise<void>((resolve) => (this.#end = resolve));

  private constructor(
    private readonly parts: RedisParts,
    private readonly options: SubscriptionOptions,
    deliver: Deliver,
    private readonly open: Set<RedisSubscription>,
  ) {
    const { order, concurrency, mode } = options;
    this.#history = mode.kind === 'history' ? new HistoryWatch(() => void this.close(0)) : undefined;
    this.#dispatcher = new PartitionDispatcher({
      order,
      concurrency,
      preferred: options.preferred ?? [],
      clock: parts.settings.clock,
      deliver,
      events: {
        ready: ({ channel, partition }) => this.#readers.get(nameOf(channel, partition))?.read(),
        moved: (assigned) => {
          this.#group?.changed(assigned);
          this.#history?.moved(assigned.channel, assigned.partition, assigned.position);
        },
        progressed: (assigned) => this.#group?.changed(assigned),
        lost: ({ channel, partition }) => options.lost?.(channel, partition),
      },
    });
  }

  /**
   * Resolves when it reads; it is in `open` until it is closed. Rejects with `ENGINE_UNAVAILABLE` or `ENGINE_REFUSED`,
   * and leaves nothing behind then.
   */
  static async open(
    parts: RedisParts,
    options: SubscriptionOptions,
    deliver: Deliver,
    open: Set<RedisSubscription>,
  ): Promise<RedisSubscription> {
    const subscription = new RedisSubscription(parts, options, deliver, open);
    open.add(subscription);
    if (options.paused === true) subscription.pause();
    try {
      await subscription.#begin();
    } catch (reason) {
      await subscription.close(0);
      throw TrunklineError.from(reason, 'ENGINE_UNAVAILABLE');
    }
    if (subscription.#state === 'starting') subscription.#state = 'running';
    return subscription;
  }

  status(): SubscriptionStatus {
    const { inFlight, stalledMs } = this.#dispatcher;
    const assigned = [...this.#readers.keys()];
    const reason = this.#state === 'closed' ? undefined : this.#trouble();
    if (reason !== undefined) return { state: 'failed', reason, inFlight, stalledMs, assigned };
    return { state: this.#state, inFlight, stalledMs, assigned };
  }

  pause(): void {
    if (this.#state === 'closed') return;
    this.#state = 'paused';
    this.#dispatcher.pause();
  }

  resume(): void {
    if (this.#state !== 'paused') return;
    this.#state = 'running';
    this.#dispatcher.resume();
  }

  close(deadlineMs: number): Promise<void> {
    this.#closing ??= this.#close(deadlineMs);
    return this.#closing;
  }

  #trouble(): string | undefined {
    const { reads, wakes } = this.parts;
    const ofReaders = (): string | undefined => {
      for (const { trouble } of this.#readers.values()) if (trouble !== undefined) return trouble;
      return undefined;
    };
    return reads.trouble ?? wakes.trouble ?? this.#group?.trouble ?? this.#addError ?? ofReaders();
  }

  async #begin(): Promise<void> {
    const { channels, mode, from, isWork } = this.options;
    const abouts = this.#abouts;
    for (const channel of channels) abouts.set(channel, await this.parts.channels.find(channel));
    if (mode.kind !== 'history' && this.#state !== 'closed') {
      this.#removeGrowthListener = this.parts.channels.onGrowth((channel, about) =>
        this.#addPartitions(channel, about),
      );
    }
    if (mode.kind === 'group') {
      const { jobDeadlineMs, revokeDeadlineMs: eventDeadlineMs } = this.parts.settings;
      const revokeDeadlineMs = isWork === true ? jobDeadlineMs : eventDeadlineMs;
      const group = { group: mode.group, from, channels: abouts, revokeDeadlineMs };
      this.#group = new GroupReaders(this.parts, group, this.#dispatcher, this.#readers);
      return await this.#group.begin();
    }
    const partitions = [...abouts].flatMap(([channel, about]) =>
      partitionsOf(channel, about, mode.partition).map((partition) => ({ channel, partition, about })),
    );
    if (mode.kind === 'history') await this.#readHistory(partitions, mode);
    else await Promise.all(partitions.map((place) => this.#readOn(place)));
  }

  /** From the end of the partition as it is now. */
  async #readOn({ channel, partition, about }: Place): Promise<void> {
    const { end, timeMs } = await this.#ends(channel, partition);
    const assign = (offset: number): AssignedPartition => this.#dispatcher.assign(channel, partition, offset);
    const cursor = { offset: end, timeMs };
    await this.#read({ about, cursor, assigned: assign(end), onTruncation: { kind: 'rewind', assign } });
  }

  /** A group takes new partitions at its next rebalance. A broadcast subscription reads them from their start. */
  #addPartitions(channel: string, about: ChannelAbout): void {
    const before = this.#abouts.get(channel);
    if (before === undefined) return;
    this.#abouts.set(channel, about);
    const { mode } = this.options;
    if (mode.kind !== 'broadcast' || mode.partition !== undefined) return;
    for (let partition = before.partitions; partition < about.partitions; partition++) {
      void this.#readFromStart({ channel, partition, about });
    }
  }

  /** Retries until the partition is read or the subscription is closed. `status` reports the error meanwhile. */
  async #readFromStart({ channel, partition, about }: Place): Promise<void> {
    const { keys, reads, settings } = this.parts;
    const assign = (offset: number): AssignedPartition => this.#dispatcher.assign(channel, partition, offset);
    const assigned = assign(0);
    while (this.#state !== 'closed') {
      try {
        const timeMs = (await reads.run(CURSOR_TIME, [keys.partition(channel, partition).log], [0])) as number;
        await this.#read({ about, cursor: { offset: 0, timeMs }, assigned, onTruncation: { kind: 'rewind', assign } });
        this.#addError = undefined;
        return;
      } catch (reason) {
        this.#addError = asError(reason).message;
        await sleep(settings.clock, ADD_RETRY_MS);
      }
    }
  }

  /** From one point to another, no further than the end of each partition as it is now. */
  async #readHistory(places: readonly Place[], { since, until }: HistoryMode): Promise<void> {
    const history = this.#history!;
    const ranges = await Promise.all(
      places.map(async (place) => {
        const { channel, partition } = place;
        const ends = await this.#ends(channel, partition);
        const [first, last] = await Promise.all([since, until].map((point) => this.#offsetAt(place, point)));
        const from = historyOffset(since, ends.start, ends, () => first);
        const { log } = this.parts.keys.partition(channel, partition);
        const timeMs = (await this.parts.reads.run(CURSOR_TIME, [log], [from])) as number;
        return { ...place, from, timeMs, until: historyOffset(until, ends.end, ends, () => last) };
      }),
    );
    const wanted = ranges.filter(({ from, until: end }) => from < end);
    for (const { channel, partition, until: end } of wanted) history.expect(channel, partition, end);
    for (const { channel, partition, about, from, timeMs, until: end } of wanted) {
      const assigned = this.#dispatcher.assign(channel, partition, from);
      const cursor = { offset: from, timeMs };
      const stopped = (): void => {
        reportTruncation(this.parts, assigned, cursor);
        assigned.advance(end); // The rest of the range no longer exists.
      };
      await this.#read({ about, cursor, until: end, assigned, onTruncation: { kind: 'stop', stopped } });
    }
    history.begin();
  }

  async #read(reading: Reading): Promise<void> {
    if (this.#state === 'closed') return;
    const { channel, partition }: AssignedPartition = reading.assigned;
    const reader = new PartitionReader(this.parts, reading);
    this.#readers.set(nameOf(channel, partition), reader);
    await reader.begin();
  }

  async #ends(channel: string, partition: number): Promise<Readonly<Record<'start' | 'end' | 'timeMs', number>>> {
    const { log, end } = this.parts.keys.partition(channel, partition);
    const [start, next, timeMs] = (await this.parts.reads.run(ENDS, [log, end], [])) as [number, number, number];
    return { start, end: next, timeMs };
  }

  async #offsetAt({ channel, partition }: Place, point: HistoryPoint | undefined): Promise<number | undefined> {
    if (point === undefined || 'offset' in point) return undefined;
    const { log } = this.parts.keys.partition(channel, partition);
    const offset = (await this.parts.reads.run(FIND, [log], [point.timeMs])) as number;
    return offset < 0 ? undefined : offset;
  }

  async #close(deadlineMs: number): Promise<void> {
    this.#state = 'closed';
    this.#removeGrowthListener?.();
    await this.#group?.stop();
    await this.#dispatcher.drain(deadlineMs);
    for (const reader of this.#readers.values()) reader.stop();
    await this.#group?.leave();
    this.#readers.clear();
    this.#dispatcher.close();
    this.open.delete(this);
    this.#end();
  }
}

interface Place {
  readonly channel: string;
  readonly partition: number;
  readonly about: ChannelAbout;
}

function partitionsOf(channel: string, { partitions }: ChannelAbout, only: number | undefined): readonly number[] {
  if (only === undefined) return Array.from({ length: partitions }, (_, index) => index);
  if (only < partitions) return [only];
  throw new TrunklineError('ENGINE_REFUSED', `${channel} has ${partitions} partitions; there is no partition ${only}`);
}
