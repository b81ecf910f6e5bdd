import { isolatedImmediate } from './isolated-immediate.js';

/**
 * Schedules the transfers of in-process links. They run in the next event-loop iteration, most recently written link
 * first, which is the order in which sockets are flushed. A delivery therefore arrives before the acknowledgement of
 * its append.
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
