import type { QueueStats } from '../queues/api-types.js';

const WINDOW_MS = 60_000;
/** Positions are committed periodically, so a shorter interval gives erratic rates. */
const MIN_INTERVAL_MS = 2_000;
/** A backlog that has fallen this often in a row is draining. Fewer falls also occur in one that grows. */
const FALLS_MIN = 3;

export interface QueueSample {
  readonly atMs: number;
  /** The sum of the queue's end offsets. Absent if they do not count jobs. */
  readonly added?: number | undefined;
  readonly unfinished: number;
  /** Whether the queue is paused or has no workers. The rates start over when this changes. */
  readonly isStopped?: boolean;
  /** What the workers report. It replaces an absent `added`. */
  readonly finishedPerSecond?: number | undefined;
}

type Rates = Pick<QueueStats, 'addedPerSecond' | 'finishedPerSecond' | 'drainMs'>;

/** Derives the rates of queues from their recent samples. */
export class QueueRates {
  readonly #samples = new Map<string, readonly QueueSample[]>();

  record(queue: string, sample: QueueSample): Rates {
    const recent = (this.#samples.get(queue) ?? []).filter(
      ({ atMs, added, isStopped }) =>
        isStopped === sample.isStopped &&
        sample.atMs - atMs <= WINDOW_MS &&
        (added ?? Infinity) <= (sample.added ?? Infinity),
    );
    this.#samples.set(queue, [...recent, sample]);
    const [first] = recent;
    if (first === undefined || sample.atMs - first.atMs < MIN_INTERVAL_MS) return {};
    const elapsedMs = sample.atMs - first.atMs;
    const drained = first.unfinished - sample.unfinished;
    const from = (drained > 0 ? first : startOfFall([...recent, sample])) ?? sample;
    const drainMs = Math.round((sample.unfinished * (sample.atMs - from.atMs)) / (from.unfinished - sample.unfinished));
    const drain = from !== sample && sample.unfinished > 0 && { drainMs };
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

/** The peak since which a backlog has only fallen. After a burst of jobs, it is still larger than a minute ago. */
function startOfFall(samples: readonly QueueSample[]): QueueSample | undefined {
  const peak = samples.findLastIndex(({ unfinished }, at) => unfinished > (samples[at - 1]?.unfinished ?? -1));
  const fall = samples.slice(peak);
  return new Set(fall.map(({ unfinished }) => unfinished)).size > FALLS_MIN ? fall[0] : undefined;
}
