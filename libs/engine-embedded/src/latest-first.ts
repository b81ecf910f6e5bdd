import { isolatedImmediate } from './isolated-immediate.js';

/**
 * Schedules the transfers of in-process links. They run in the next event-loop iteration, most recently written link
 * first. A delivery therefore arrives before the acknowledgement of its append. Sockets are flushed in the opposite
 * order, that of their first writes.
 *
 * Each transfer has its own immediate, so its promises settle before the next one runs. A transfer that is deferred
 * during a round waits for the next round, so none starves.
 */
export function latestFirst(): (run: () => void) => void {
  let round: (() => void)[] = [];
  let next: (() => void)[] = [];
  const runOne = (): void => {
    if (round.length === 0) {
      round = next;
      next = [];
    }
    round.pop()!();
  };
  return (run) => {
    next.push(run);
    isolatedImmediate(runOne);
  };
}
