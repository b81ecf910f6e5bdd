import { type Clock, sleep } from '@trunkline/kernel';

const FIRST_DELAY_MS = 5;
const DELAY_MS_MAX = 500;
/** Long enough for a worker's settlement, or for another process's batch. */
const WAIT_MS = 5_000;

/** Repeats `attempt` for a few seconds while its result is pending, and resolves with the last result. */
export async function pollWhile<T>(
  clock: Clock,
  isPending: (result: T) => boolean,
  attempt: () => Promise<T>,
): Promise<T> {
  let untilMs: number | undefined;
  for (let repeat = 0; ; repeat++) {
    const result = await attempt();
    // The first attempt does not count, because it may have to read every dead letter.
    untilMs ??= clock.monotonicMs() + WAIT_MS;
    if (!isPending(result) || clock.monotonicMs() >= untilMs) return result;
    // The first repeat is immediate. The second follows one event-loop tick, in which a worker of this process settles.
    if (repeat > 0) await sleep(clock, repeat === 1 ? 0 : Math.min(DELAY_MS_MAX, FIRST_DELAY_MS * 2 ** (repeat - 2)));
  }
}
