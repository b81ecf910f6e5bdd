import {
  type AssignedPartition,
  type Deliver,
  type HistoryMode,
  HistoryWatch,
  PartitionDispatcher,
  type StoredMessages,
  type Progress,
  type Subscription,
  type SubscriptionCapacity,
  type SubscriptionOptions,
  type SubscriptionStatus,
  historyOffset,
} from '@trunkline/bus/engine';
import { soon, withConditions } from '@trunkline/kernel';
import { type MemoryGroup, type Member } from './group.js';
import type { MemorySettings } from './options.js';
import type { MemoryPartition } from './partition.js';

interface ReadState {
  readonly assigned: AssignedPartition;
  readonly stop: () => void;
  next: number;
}

/** A group, broadcast or history subscription. */
export class MemorySubscription implements Subscription, Member {
  readonly #states = new Map<MemoryPartition, ReadState>();
  readonly #byAssigned = new Map<AssignedPartition, MemoryPartition>();
  readonly #dispatcher: PartitionDispatcher;
  #state: SubscriptionStatus['state'] = 'running';
  #history: HistoryWatch | undefined;
  #end: () => void = () => {};
  readonly ended = new Promise<void>((resolve) => (this.#end = resolve));

  constructor(
    readonly settings: MemorySettings,
    readonly options: SubscriptionOptions,
    deliver: Deliver,
    readonly group: MemoryGroup | undefined,
    readonly closed: (subscription: MemorySubscription) => void,
  ) {
    const { order, concurrency } = options;
    this.#dispatcher = new PartitionDispatcher({
      order,
      concurrency,
      preferred: options.preferred ?? [],
      assigned: options.assigned,
      hasTimedOut: options.hasTimedOut,
      lookAhead: options.lookAhead,
      isLogInMemory: true,
      skipsInheritedDelays: options.skipsInheritedDelays,
      log: options.isEvents === true ? { read: this.#reread.bind(this), missed: options.missed } : undefined,
      clock: settings.clock,
      deliver,
      events: {
        moved: (assigned) => this.#commit(assigned),
        ready: (assigned) => this.#readMore(assigned),
        lost: ({ channel, partition }) => options.lost?.(channel, partition),
      },
    });
    if (options.paused === true) this.pause();
  }

  get channels(): readonly string[] {
    return this.options.channels;
  }

  get isUnfinished(): boolean {
    return this.#history?.isUnfinished === true;
  }

  status(): SubscriptionStatus {
    const assigned = [...this.#states.keys()].map(({ channel, index }) => `${channel}/${index}`);
    const { inFlight, stalledMs, failure, notice } = this.#dispatcher;
    return withConditions({ state: this.#state, inFlight, stalledMs, assigned }, failure, notice);
  }

  pause(): void {
    if (this.#state === 'running') this.#state = 'paused';
    this.#dispatcher.pause();
  }

  resume(): void {
    if (this.#state === 'paused') this.#state = 'running';
    this.#dispatcher.resume();
  }

  resize(capacity: SubscriptionCapacity): void {
    this.#dispatcher.resize(capacity);
  }

  handOver(): void {
    this.group?.handOver(this);
  }

  async close(deadlineMs: number): Promise<void> {
    if (this.#state === 'closed') return;
    this.#state = 'closed';
    for (const { stop } of this.#states.values()) stop();
    const drained = this.#dispatcher.drain(deadlineMs);
    // A responder, exclusive or not, remains a member, so that callers still find one.
    if (this.options.isRequests === undefined && this.#dispatcher.inFlight > 0) this.handOver();
    await drained;
    for (const [partition, { assigned }] of this.#states) this.group?.progress.set(partition, assigned.progress);
    this.#dispatcher.close();
    this.#states.clear();
    this.group?.leave(this);
    this.closed(this);
    this.#end();
  }

  take(partition: MemoryPartition, offset: number): void {
    const known = this.group?.progress.get(partition);
    const assigned = this.#dispatcher.assign(partition.channel, partition.index, offset, known);
    let isQueued = false;
    const wake = (): void => {
      if (isQueued) return;
      isQueued = true;
      // Not queueMicrotask, which Jest's fake timers replace.
      soon(() => {
        isQueued = false;
        this.#read(partition);
      });
    };
    this.#byAssigned.set(assigned, partition);
    const state: ReadState = { assigned, stop: partition.onAppend(wake, () => state.next), next: offset };
    this.#states.set(partition, state);
    wake();
  }

  /** Reads the given range, then closes the subscription. */
  takeHistory(partitions: readonly MemoryPartition[], { since, until, catchUp }: HistoryMode): void {
    const history = new HistoryWatch(() => void this.close(0));
    this.#history = history;
    for (const partition of partitions) {
      const ends = { start: partition.startOffset, end: partition.endOffset };
      const offsetAt = (timeMs: number): number | undefined => partition.offsetAt(timeMs);
      const first = historyOffset(since, ends.start, ends, offsetAt);
      const end = historyOffset(until, ends.end, ends, offsetAt);
      if (first >= end) continue;
      history.expect(partition.channel, partition.index, catchUp === true && until === undefined ? Infinity : end);
      this.take(partition, first);
    }
    history.begin();
  }

  async give(partition: MemoryPartition): Promise<boolean> {
    const state = this.#states.get(partition);
    if (state === undefined) return true;
    if (!(await this.#dispatcher.handOver(state.assigned))) return false;
    state.stop();
    this.group?.progress.set(partition, state.assigned.progress);
    this.#states.delete(partition);
    this.#byAssigned.delete(state.assigned);
    return true;
  }

  keep(partition: MemoryPartition): void {
    const state = this.#states.get(partition);
    if (state !== undefined) this.#dispatcher.keep(state.assigned);
  }

  progressIn(partition: MemoryPartition): Progress | undefined {
    return this.#states.get(partition)?.assigned.progress;
  }

  /** Offers messages until the partition is exhausted or the dispatcher is full. */
  #read(partition: MemoryPartition): void {
    const state = this.#states.get(partition);
    if (state === undefined || this.#state === 'closed') return;
    const { channel, index, startOffset } = partition;
    if (state.next < startOffset) {
      const { finished } = state.assigned.progress;
      this.options.missed?.({ channel, partition: index, from: state.next, until: startOffset, finished });
      state.next = startOffset;
    }
    const end = this.#history === undefined ? Infinity : (this.#history.endOf(channel, index) ?? 0);
    if (state.next >= end) return state.assigned.advance(end); // The rest of the range was dropped.
    while (!state.assigned.full && state.next < end) {
      const delivery = partition.from(state.next);
      if (delivery === undefined || delivery.offset >= end) {
        state.next = Math.min(partition.endOffset, end); // The offsets in between were compacted.
        state.assigned.advance(state.next);
        return this.#history?.reachedEnd(state.assigned, state.next);
      }
      state.next = delivery.offset + 1;
      state.assigned.offer(delivery);
    }
  }

  async #reread(channel: string, index: number, offsets: readonly number[]): Promise<StoredMessages> {
    const partition = this.settings.store.partitionsOf(channel)[index]!;
    const deliveries = offsets.flatMap((offset) => {
      const found = partition.from(offset);
      return found?.offset === offset ? [found] : [];
    });
    return { deliveries, logStart: partition.startOffset };
  }

  #readMore(assigned: AssignedPartition): void {
    const partition = this.#byAssigned.get(assigned);
    if (partition !== undefined) this.#read(partition);
  }

  #commit(assigned: AssignedPartition): void {
    const partition = this.#byAssigned.get(assigned);
    if (partition !== undefined) this.group?.commit(partition, assigned.position);
    this.#history?.moved(assigned.channel, assigned.partition, assigned.position);
  }
}
