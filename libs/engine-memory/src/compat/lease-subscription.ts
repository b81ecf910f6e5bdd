import {
  type ClaimRequest,
  type Deliver,
  LeaseDispatcher,
  type Settlement,
  type Subscription,
  type SubscriptionCapacity,
  type SubscriptionOptions,
  type SubscriptionStatus,
} from '@trunkline/bus/engine';
import type { Timer } from '@trunkline/kernel';
import type { LeaseMember, LeaseGroup } from './lease-group.js';
import { hasSuccessor } from './job-queue.js';
import type { LeasedChannel, MemoryLease } from './leased-channel.js';
import type { MemorySettings } from '../options.js';

/** A member of a lease group. Its leases never expire, because it cannot crash without the store. */
export class MemoryLeaseSubscription implements Subscription, LeaseMember {
  readonly #channels: readonly LeasedChannel[];
  readonly #preferred: LeasedChannel[];
  readonly #normal: LeasedChannel[];
  readonly #assigned: readonly string[];
  readonly #stopReading: readonly (() => void)[];
  readonly #dispatcher: LeaseDispatcher<MemoryLease>;
  #retry: { readonly dueMs: number; readonly timer: Timer } | undefined;
  #end: () => void = () => {};
  readonly ended = new Promise<void>((resolve) => (this.#end = resolve));

  constructor(
    readonly settings: MemorySettings,
    readonly options: SubscriptionOptions,
    deliver: Deliver,
    readonly group: LeaseGroup,
    readonly closed: (subscription: Subscription) => void,
  ) {
    const { clock, store } = settings;
    const partitions = options.channels.flatMap((channel) => store.partitionsOf(channel));
    const isPreferred = (index: number): boolean => options.preferred?.includes(options.channels[index]!) === true;
    this.#channels = group.join(this, options);
    this.#preferred = this.#channels.filter((_, index) => isPreferred(index));
    this.#normal = this.#channels.filter((_, index) => !isPreferred(index));
    this.#assigned = partitions.map(({ channel, index }) => `${channel}/${index}`);
    const wakeGroup = (): void => group.wake();
    this.#stopReading = partitions.map((partition) => partition.onAppend(wakeGroup, () => Infinity));
    this.#dispatcher = new LeaseDispatcher({
      subscription: options,
      deliver,
      clock,
      pollMs: Infinity,
      prefetchMax: 0,
      source: {
        leaseMs: Infinity,
        claim: async (request) => this.#claim(request),
        settle: async (settlements) => this.#settle(settlements),
        renew: async () => [],
        hasAvailable: () => this.#refresh(),
        hasSuccessor: ({ job }) => hasSuccessor(job),
      },
    });
  }

  status(): SubscriptionStatus {
    return this.#dispatcher.status(this.#assigned);
  }

  wake(): void {
    this.#dispatcher.wake();
  }

  pause(): void {
    this.#dispatcher.pause();
  }

  resume(): void {
    this.#dispatcher.resume();
  }

  resize(capacity: SubscriptionCapacity): void {
    this.#dispatcher.resize(capacity);
  }

  async close(deadlineMs: number): Promise<void> {
    for (const stop of this.#stopReading) stop();
    await this.#dispatcher.close(deadlineMs);
    this.#retry?.timer.cancel();
    this.group.leave(this);
    this.closed(this);
    this.#end();
  }

  #refresh(): boolean {
    const nowMs = this.settings.clock.nowMs();
    return this.#channels.map((channel) => channel.refresh(nowMs)).includes(true);
  }

  #claim({ count, bytes, normalCount }: ClaimRequest): MemoryLease[] {
    this.#refresh();
    const nowMs = this.settings.clock.nowMs();
    const leases: MemoryLease[] = [];
    for (let bytesLeft = bytes; leases.length < count && bytesLeft > 0;) {
      const normal = leases.length >= count - normalCount ? takeInTurn(this.#normal, nowMs) : undefined;
      const lease = normal ?? takeInTurn(this.#preferred, nowMs) ?? takeInTurn(this.#normal, nowMs);
      if (lease === undefined) break;
      leases.push(lease);
      bytesLeft -= (lease.delivery.value?.byteLength ?? 0) + (lease.delivery.key?.byteLength ?? 0);
    }
    this.#wakeWhenDue();
    return leases;
  }

  #settle(settlements: readonly Settlement<MemoryLease>[]): void {
    const nowMs = this.settings.clock.nowMs();
    // In reverse, because each released job goes to the front.
    const returned = settlements.filter(({ kind }) => kind !== 'accept').reverse();
    const accepted = settlements.filter(({ kind }) => kind === 'accept');
    for (const settlement of [...accepted, ...returned]) settlement.lease.channel.settle(settlement, nowMs);
    this.group.wake();
  }

  #wakeWhenDue(): void {
    const { clock } = this.settings;
    const dueMs = Math.min(...this.#channels.map(({ nextDueMs }) => nextDueMs));
    if (dueMs === (this.#retry?.dueMs ?? Infinity)) return;
    this.#retry?.timer.cancel();
    this.#retry = undefined;
    if (dueMs === Infinity) return;
    const timer = clock.after(Math.max(0, dueMs - clock.nowMs()), () => {
      this.#retry = undefined;
      this.wake();
    });
    this.#retry = { dueMs, timer };
  }
}

/** Takes a job of the first channel that has one, and moves that channel to the end. */
function takeInTurn(channels: LeasedChannel[], nowMs: number): MemoryLease | undefined {
  for (const [index, channel] of channels.entries()) {
    const lease = channel.take(nowMs);
    if (lease === undefined) continue;
    if (index < channels.length - 1) channels.push(...channels.splice(index, 1));
    return lease;
  }
  return undefined;
}
