import type { Clock, Timer } from '@trunkline/kernel';
import type { PartitionQueue } from './partition-queue.js';
import type { AbandonedRuns } from './abandoned-runs.js';
import { SLOW_RUN_MS } from './run-durations.js';

/** Decides when to park the messages that wait for a failed or slow one, so that the other keys of a partition are read. */
export class KeyParker {
  /** `parked` is called when the look-ahead may have space again. */
  constructor(
    private readonly clock: Clock,
    private readonly abandoned: AbandonedRuns,
    private readonly parked: (queue: PartitionQueue) => void,
  ) {}

  /** Call when a message has been offered or has settled. */
  check(queue: PartitionQueue): void {
    this.watchRuns(queue);
    if (!isStarved(queue) || !queue.hasRetries) return;
    queue.parkBlocked();
    this.parked(queue);
  }

  /** Call when a message has left the ready list. */
  watchRuns(queue: PartitionQueue): void {
    if (isStarved(queue)) queue.parkTimer ??= this.#parkLater(queue);
  }

  #parkLater(queue: PartitionQueue): Timer {
    return this.clock.after(SLOW_RUN_MS, () => {
      queue.parkTimer = undefined;
      if (!isStarved(queue)) return;
      const latestStartMs = this.clock.monotonicMs() - SLOW_RUN_MS;
      const slow = [...queue.runningEntries()].filter(({ startedMs }) => startedMs! <= latestStartMs);
      queue.parkBlocked([...slow, ...this.abandoned.waitingIn(queue)]);
      this.parked(queue);
      if (slow.length < queue.running) this.watchRuns(queue);
    });
  }
}

/** Parking costs a second read, so it waits until the partition has nothing else to start. */
function isStarved(queue: PartitionQueue): boolean {
  return queue.full && queue.ready === 0 && queue.isActive;
}
