import type { Entry, PartitionQueue } from './partition-queue.js';
import { UNORDERED } from './entry.js';

/** The deliveries that still run after their partition was revoked, and the later ones that must not overlap them. */
export class AbandonedRuns {
  readonly #waitingByRun = new Map<Entry, Entry[]>();

  /** When the oldest run that holds back a message started, on the monotonic clock; Infinity if none does. */
  get blockingSinceMs(): number {
    let sinceMs = Infinity;
    for (const [{ startedMs = Infinity }, waiting] of this.#waitingByRun) {
      if (waiting.some(({ queue }) => queue.isActive)) sinceMs = Math.min(sinceMs, startedMs);
    }
    return sinceMs;
  }

  /** The messages of a partition that are held back. */
  waitingIn(partition: PartitionQueue): readonly Entry[] {
    return [...this.#waitingByRun.values()].flat().filter(({ queue }) => queue === partition);
  }

  add(run: Entry): void {
    if (run.orderKey !== UNORDERED) this.#waitingByRun.set(run, []);
  }

  /** Returns true if the message must wait for a run with its key. `settled` then returns it. */
  holdsBack(entry: Entry): boolean {
    if (this.#waitingByRun.size === 0) return false;
    const { channel, partition } = entry.queue;
    for (const [{ queue, orderKey }, waiting] of this.#waitingByRun) {
      if (orderKey !== entry.orderKey || queue.partition !== partition || queue.channel !== channel) continue;
      waiting.push(entry);
      return true;
    }
    return false;
  }

  /** Returns the messages that waited for the run. */
  settled(run: Entry): readonly Entry[] {
    const waiting = this.#waitingByRun.get(run) ?? [];
    this.#waitingByRun.delete(run);
    return waiting;
  }
}
