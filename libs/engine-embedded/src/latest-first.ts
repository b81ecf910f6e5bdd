/**
 * When links inside the process hand their bytes over: in the next round of the event loop, and as sockets are flushed, the
 * link that was written to last first. So a delivery arrives before the acknowledgement of the append that woke it.
 *
 * Each has a callback of its own, so that its promises are through before the next. What is deferred during a round waits
 * for the next one: nobody starves.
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
    setImmediate(runOne);
  };
}
