import type { Delivery } from '@trunkline/bus';
import { positionOf } from '@trunkline/bus/internal';
import { hasRole } from '@trunkline/kernel';
import { type StoredWork, hasLimitedJobs } from './stored-work.js';

interface PendingDelivery {
  readonly delivery: Delivery;
  /** When the message is redelivered, on the monotonic clock. Undefined while a handler is running it. */
  readonly retryAtMs: number | undefined;
  readonly awaitsLimit?: boolean;
}

/** Tracks the unfinished messages of one consumer group, or of one subscriber that has no group. */
export class ConsumerTracker {
  /** The number of messages that were written for this consumer and have not been acknowledged. */
  unacknowledged = 0;
  /** The number of subscriptions that are consuming. With none, no progress is expected. */
  consumers = 0;
  /** The workers of a job store, which knows better than this tracker which jobs are unfinished. */
  readonly stored = new Set<StoredWork>();
  readonly #pending = new Map<string | Delivery, PendingDelivery>();
  /** Acknowledged offsets, so that a duplicate delivery is not counted twice. */
  readonly #acknowledged = new Map<string, Set<number>>();

  constructor(
    readonly name: string,
    readonly channels: readonly string[],
    readonly partition?: number,
  ) {}

  consumes(channel: string, partition?: number): boolean {
    return this.channels.includes(channel) && (this.partition === undefined || this.partition === partition);
  }

  deliveryStarted(delivery: Delivery): void {
    this.#pending.set(isRouted(delivery) ? delivery : positionOf(delivery), { delivery, retryAtMs: undefined });
  }

  /** Records the end of a delivery. `retryAtMs` is set if it was not acknowledged and will be redelivered. */
  deliveryEnded(delivery: Delivery, retryAtMs?: number, awaitsLimit = false): void {
    if (isRouted(delivery)) return void this.#pending.delete(delivery);
    const position = positionOf(delivery);
    if (retryAtMs !== undefined) return void this.#pending.set(position, { delivery, retryAtMs, awaitsLimit });
    this.#pending.delete(position);
    if (delivery.insertion !== undefined) return;
    const { channel, partition, offset } = delivery;
    const done = this.#acknowledged.get(`${channel}/${partition}`) ?? new Set();
    this.#acknowledged.set(`${channel}/${partition}`, done);
    if (!done.has(offset)) this.unacknowledged -= 1;
    done.add(offset);
  }

  running(): readonly Delivery[] {
    return [...this.#pending.values()].flatMap((pending) =>
      pending.retryAtMs === undefined ? [pending.delivery] : [],
    );
  }

  /** Whether an available message waits for a limit, in this process or in the job store. */
  async isLimited(nowMs: number): Promise<boolean> {
    if (this.consumers === 0) return false;
    if ([...this.#pending.values()].some(({ awaitsLimit }) => awaitsLimit)) return true;
    return (await Promise.all([...this.stored].map((work) => hasLimitedJobs(work, nowMs)))).includes(true);
  }

  /**
   * Describes the unfinished work. With `isVirtualTime`, it omits messages that wait for the clock and those queued
   * behind them.
   */
  describePending(nowMs: number, isVirtualTime: boolean): readonly string[] {
    const lines: string[] = [];
    const [first, ...others] = this.running();
    if (first !== undefined) {
      const more = others.length === 0 ? '' : `, and ${others.length} more`;
      lines.push(`${this.name}: a handler is running ${positionOf(first)}, attempt ${first.attempt}${more}`);
    }
    // Delayed messages do not count as pending work until they are due.
    if (this.consumers === 0 || this.channels.some((channel) => hasRole(channel, 'sharedDelays'))) return lines;
    if (this.stored.size > 0) return lines;
    const retryTimes = [...this.#pending.values()].flatMap(({ retryAtMs }) => retryAtMs ?? []);
    const waitMs = Math.max(0, Math.ceil(Math.min(...retryTimes) - nowMs));
    if (retryTimes.length > 0 && (!isVirtualTime || waitMs === 0)) {
      lines.push(`${this.name}: ${retryTimes.length} messages will be retried, the first in ${waitMs} ms`);
    }
    const waiting = this.unacknowledged - this.#pending.size;
    if (!isVirtualTime && waiting > 0) lines.push(`${this.name}: ${waiting} messages are waiting for a handler`);
    return lines;
  }
}

/** A routed request is in no log, and is not retried by the same consumer. */
function isRouted({ partition }: Delivery): boolean {
  return partition < 0;
}
