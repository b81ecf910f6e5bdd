import { type Bus, call, json } from '@trunkline/bus';
import { VirtualClock } from '@trunkline/platform';

const TICK_MS = 10;
/** Shorter than the keep-alive interval of a stream with an idle timeout of one second. */
const STEP_MS = 250;

/**
 * A clock for buses in tests that must not hit a short timeout, because a busy machine may stall for longer. It is
 * stopped until it is advanced or run. Engines and brokers keep using real time.
 */
export class HeldClock extends VirtualClock {
  #ticking: NodeJS.Timeout | undefined;

  constructor() {
    super(Date.now());
  }

  /** Advances automatically from now on, except while this process is stalled. */
  run(): void {
    this.#ticking ??= setInterval(() => this.advance(TICK_MS), TICK_MS);
  }

  hold(): void {
    clearInterval(this.#ticking);
    this.#ticking = undefined;
  }
}

/**
 * Returns a function that advances the clock in steps. Call this before the buses start. After each step the buses have
 * received all their messages to each other, because the replies to a broadcast call named `name` follow those in their
 * inboxes.
 */
export function inStep(name: string, clock: HeldClock, buses: readonly Bus[]): (ms: number) => Promise<void> {
  const roll = call(name, { request: json<number>(), reply: json<number>(), broadcast: true, partitions: 1 });
  for (const bus of buses) bus.respond(roll, (input) => input);
  return async (ms) => {
    for (let leftMs = ms; leftMs > 0; leftMs -= STEP_MS) {
      clock.advance(Math.min(leftMs, STEP_MS));
      await Promise.all(buses.map((bus) => bus.gather(roll, 0, { replies: buses.length })));
    }
  };
}
