import { type Bus, call, json } from '@trunkline/bus';
import { VirtualClock } from '@trunkline/platform';

const TICK_MS = 10;
/** Less than lies between two signs of life, in a stream that may be silent for a second. */
const STEP_MS = 250;

/**
 * The time of buses, for tests in which a short timeout must not be reached: a machine may stall for longer. It stands still
 * until it is moved, or let run. Engines and their brokers keep the real time.
 */
export class HeldClock extends VirtualClock {
  #ticking: NodeJS.Timeout | undefined;

  constructor() {
    super(Date.now());
  }

  /** From now on it moves by itself, though not while this process stalls. */
  run(): void {
    this.#ticking ??= setInterval(() => this.advance(TICK_MS), TICK_MS);
  }

  hold(): void {
    clearInterval(this.#ticking);
    this.#ticking = undefined;
  }
}

/**
 * Answers what lets time pass for buses that have not started yet. After each step they have heard all that they said to each
 * other: the answers to a roll call, which has that `name`, lie behind it in their inboxes.
 */
export function inStep(name: string, clock: HeldClock, buses: readonly Bus[]): (ms: number) => Promise<void> {
  const roll = call(name, { request: json<number>(), reply: json<number>(), everyone: true, partitions: 1 });
  for (const bus of buses) bus.respond(roll, (question) => question);
  return async (ms) => {
    for (let leftMs = ms; leftMs > 0; leftMs -= STEP_MS) {
      clock.advance(Math.min(leftMs, STEP_MS));
      await Promise.all(buses.map((bus) => bus.gather(roll, 0, { replies: buses.length })));
    }
  };
}
