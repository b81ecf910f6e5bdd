import { Deque, channelFor, isFirstTime } from '@trunkline/kernel';
import type { BusContext } from '../core/context.js';
import type { Delivery } from '../core/engine.js';

/** About 8 MB with the bus's own ids. */
export const CANCELLATIONS_MAX = 50_000;

type Written = Pick<Delivery, 'channel' | 'timestampMs'>;

interface Cancellation extends Written {
  readonly id: string;
}

/**
 * The requests that must never start. It remembers the latest cancellations by id. Of older ones it keeps only the
 * time: a request is written before its cancellation, so one that is newer than all forgotten ones is not among them.
 */
export class CancelledRequests {
  readonly #ids = new Set<string>();
  readonly #oldestFirst = new Deque<Cancellation>();
  /** By control channel, the time of the newest forgotten cancellation. */
  readonly #forgottenMs = new Map<string, number>();

  constructor(private readonly deps: Pick<BusContext, 'clock' | 'logger'>) {}

  /** Records a cancellation from a call's control channel. */
  add(id: string, { channel, timestampMs }: Written): void {
    if (this.#ids.has(id)) return;
    this.#ids.add(id);
    this.#oldestFirst.push({ id, channel, timestampMs });
    if (this.#ids.size > CANCELLATIONS_MAX) this.#forget(this.#oldestFirst.shift()!);
  }

  /** Also true for a request that is so old that its cancellation may have been forgotten. */
  includes(id: string, { channel, timestampMs }: Written): boolean {
    if (this.#ids.size === 0) return false;
    if (this.#ids.has(id)) return true;
    if (this.#forgottenMs.size === 0) return false;
    if (timestampMs > (this.#forgottenMs.get(channelFor(channel, 'control')) ?? -Infinity)) return false;
    if (isFirstTime(this))
      this.deps.logger.warn(`${channel}: dropping requests that precede the last ${CANCELLATIONS_MAX} cancellations`);
    return true;
  }

  #forget({ id, channel, timestampMs }: Cancellation): void {
    this.#ids.delete(id);
    // A timestamp in the future must not block the requests that are yet to be written.
    const forgottenMs = Math.min(timestampMs, this.deps.clock.nowMs() - 1);
    this.#forgottenMs.set(channel, Math.max(forgottenMs, this.#forgottenMs.get(channel) ?? -Infinity));
  }
}
