import type { Clock } from '@trunkline/kernel';
import { IdleWaiter, waitAtMost } from '../../core/waiting.js';

/** Counts a subscription's deliveries in flight, including those that wait here. */
export interface InFlightCounter {
  readonly inFlight: number;
}

interface Waiter {
  readonly isAssigned: () => boolean;
  readonly hasCapacity: () => boolean;
  readonly wake: () => void;
}

/** How long to wait for running messages. One that has run this long is not what crashes the process on start. */
const DRAIN_MS = 10_000;
/** The maximum duration of an exclusive run. */
const MAX_EXCLUSIVE_MS = 60_000;
/** How long other messages wait for `onShared`. An unreachable coordinator must not block them for longer. */
const NOTIFY_TIMEOUT_MS = 5_000;

/**
 * Runs one message while no other message of the process runs, so that a crash has only one possible cause. New
 * messages wait meanwhile. Running ones get up to 10 s to finish first.
 */
export class ExclusiveRun {
  readonly #counters = new Set<InFlightCounter>();
  readonly #waiters = new Set<Waiter>();
  readonly #drained = new IdleWaiter(() => this.#running <= 1 || this.#owner?.() === false);
  /** Set while an exclusive run is pending or active. Returns whether its partition is still assigned. */
  #owner: (() => boolean) | undefined;

  constructor(private readonly clock: Clock) {}

  get isActive(): boolean {
    return this.#owner !== undefined;
  }

  add(counter: InFlightCounter): void {
    this.#counters.add(counter);
  }

  delete(counter: InFlightCounter): void {
    this.#counters.delete(counter);
    this.settled();
  }

  /** Call when a delivery may have finished. */
  settled(): void {
    this.#drained.changed();
  }

  /** Wakes the waiters that can start, and those whose partition was revoked. */
  wake(): void {
    this.#drained.changed();
    for (const waiter of this.#waiters) {
      if ((this.isActive || !waiter.hasCapacity()) && waiter.isAssigned()) continue;
      this.#waiters.delete(waiter);
      waiter.wake();
    }
  }

  /** Resolves when no exclusive run is active and there is capacity. Rejects if the partition is revoked first. */
  async admit(isAssigned: () => boolean, hasCapacity: () => boolean): Promise<void> {
    while (this.isActive || !hasCapacity()) await this.#wait(isAssigned, hasCapacity);
  }

  /**
   * Runs `work` exclusively. After a minute it awaits `onShared` for up to 5 s, and then admits other messages. Settles
   * like `work`, or rejects if the partition is revoked before `work` starts.
   */
  async run(isAssigned: () => boolean, work: () => Promise<void>, onShared: () => Promise<void>): Promise<void> {
    while (this.isActive) await this.#wait(isAssigned);
    this.#owner = isAssigned;
    const end = (): void => {
      if (this.#owner === isAssigned) this.#owner = undefined;
      this.wake();
    };
    try {
      await waitAtMost(this.clock, DRAIN_MS, this.#drained.wait());
      if (!isAssigned()) throw revokedError();
      const working = work();
      if (!(await waitAtMost(this.clock, MAX_EXCLUSIVE_MS, working))) {
        await waitAtMost(this.clock, NOTIFY_TIMEOUT_MS, onShared());
        end();
      }
      await working;
    } finally {
      end();
    }
  }

  get #running(): number {
    let running = -this.#waiters.size;
    for (const { inFlight } of this.#counters) running += inFlight;
    return running;
  }

  async #wait(isAssigned: () => boolean, hasCapacity = () => true): Promise<void> {
    await new Promise<void>((wake) => {
      this.#waiters.add({ isAssigned, hasCapacity, wake });
      this.settled();
    });
    if (!isAssigned()) throw revokedError();
  }
}

/** The rejection of a message that had not started when its partition was revoked. */
export function revokedError(): Error {
  return new Error('partition revoked; the message will be redelivered to its next owner');
}
