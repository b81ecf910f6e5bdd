import { expect } from '@jest/globals';
import { VirtualClock } from '@trunkline/platform';
import { type ModelLease, ModelLeaseStore } from '@trunkline/test-support';
import type { Deliver, Delivery, SubscriptionOptions } from '../src/core/engine.js';
import { type LeaseDispatcherOptions, LeaseDispatcher } from '../src/engine-kit/leases/lease-dispatcher.js';

export const LEASE_MS = 3_000;
export const NEVER = new Promise<void>(() => {});

async function microtasks(): Promise<void> {
  await new Promise((resolve) => process.nextTick(resolve));
}

interface MemberOptions extends Partial<SubscriptionOptions> {
  readonly dispatcher?: Partial<LeaseDispatcherOptions<ModelLease>>;
  readonly renewsLate?: boolean;
}

/** Lease dispatchers on one model store, in virtual time. */
export class Cluster {
  readonly clock = new VirtualClock();
  readonly store = new ModelLeaseStore(this.clock, LEASE_MS);
  latencyMs = (): number => 1;

  add(count: number, keyOf: (index: number) => string | undefined = () => undefined): void {
    for (let index = 0; index < count; index++) this.store.add(keyOf(index));
  }

  /** A member's calls fail while their name is in `down`. After `crash`, it does nothing more. */
  member(deliver: Deliver, { dispatcher: more, renewsLate = false, ...options }: MemberOptions = {}) {
    const [down, lost, started] = [new Set<string>(), [] as number[], [] as Delivery[]];
    let isCrashed = false;
    let stalledMs = 0;
    const clock = {
      nowMs: () => this.clock.nowMs(),
      monotonicMs: () => this.clock.monotonicMs() + stalledMs,
      after: (ms: number, run: () => void) => this.clock.after(ms, () => void (isCrashed || run())),
    };
    const link = { latencyMs: () => this.latencyMs(), isLost: (name: string) => isCrashed || down.has(name) };
    const dispatcher = new LeaseDispatcher({
      subscription: {
        channels: ['jobs'],
        mode: { kind: 'group', group: 'g', leases: true },
        order: 'key',
        concurrency: 1,
        from: 'earliest',
        countsCrashes: true,
        leaseLost: (_channel, _partition, offset) => void lost.push(offset),
        ...options,
      },
      deliver: (delivery) => {
        if (isCrashed) return NEVER;
        started.push(delivery);
        return deliver(delivery);
      },
      clock,
      source: { ...this.store.source(link), renewsLate },
      pollMs: 100,
      ...more,
    });
    const offsets = (): number[] => started.map(({ offset }) => offset);
    const stall = (ms: number): void => void (stalledMs += ms);
    return { dispatcher, down, lost, started, offsets, stall, crash: () => void (isCrashed = true) };
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.clock.after(ms, resolve));
  }

  pass(ms: number): Promise<void> {
    return this.clock.pass(ms, microtasks);
  }

  /** Returns how long it took to finish every job. */
  async finish(limitMs = 120_000): Promise<number> {
    let passedMs = 0;
    for (; this.store.jobs.size > 0 && passedMs < limitMs; passedMs += 10) await this.pass(10);
    expect(this.store.jobs.size).toBe(0);
    return passedMs;
  }

  kinds(): string[] {
    return this.store.settled.map(({ kind, lease }) => `${kind} ${lease.delivery.offset}`);
  }
}

export const done: Deliver = async () => {};
