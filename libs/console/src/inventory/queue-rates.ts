import type { QueueStats } from '../queues/api-types.js';

const WINDOW_MS = 60_000;
/** Positions are committed periodically, so a shorter interval gives erratic rates. */
const MIN_INTERVAL_MS = 2_000;

export interface QueueSample {
  readonly atMs: number;
  /** The sum of the queue's end offsets. Absent if they do not count jobs. */
  readonly added?: number | undefined;
  readonly unfinished: number;
  /** What the workers report. It replaces an absent `added`. */
  readonly finishedPerSecond?: number | undefined;
}

type Rates = Pick<QueueStats, 'addedPerSecond' | 'finishedPerSecond' | 'drainMs'>;

/** Derives the rates of queues from their recent samples. */
export class QueueRates {
  readonly #samples = new Map<string, readonly QueueSample[]>();

  record(queue: string, sample: QueueSample): Rates {
    const recent = (this.#samples.get(queue) ?? []).filter(
      ({ atMs, added }) => sample.atMs - atMs <= WINDOW_MS && (added ?? Infinity) <= (sample.added ?? Infinity),
    );
    this.#samples.set(queue, [...recent, sample]);
    const [first] = recent;
    if (first === undefined || sample.atMs - first.atMs < MIN_INTERVAL_MS) return {};
    const elapsedMs = sample.atMs - first.atMs;
    const drained = first.unfinished - sample.unfinished;
    const drain = drained > 0 &&
      sample.unfinished > 0 && { drainMs: Math.round((sample.unfinished * elapsedMs) / drained) };
    const perSecond = (count: number): number => (count * 1_000) / elapsedMs;
    if (sample.added !== undefined && first.added !== undefined) {
      const added = sample.added - first.added;
      return { addedPerSecond: perSecond(added), finishedPerSecond: perSecond(Math.max(0, added + drained)), ...drain };
    }
    const { finishedPerSecond } = sample;
    if (finishedPerSecond === undefined) return { ...drain };
    return { addedPerSecond: Math.max(0, finishedPerSecond - perSecond(drained)), finishedPerSecond, ...drain };
  }

  /** Forgets all other queues. */
  retain(queues: ReadonlySet<string>): void {
    for (const queue of this.#samples.keys()) if (!queues.has(queue)) this.#samples.delete(queue);
  }
}
