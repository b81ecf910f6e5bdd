import type { OutcomeSum } from '../services/outcomes.js';
import type { History } from './api-types.js';

const STEP_MS = 60_000;
const STEPS = 1_440;
/** A series takes 29 KB. */
const SERIES_MAX = 1_000;

/** The values of a step. `wait` is a maximum, and the others are sums. */
const FIELD = { succeeded: 0, failed: 1, duration: 2, wait: 3 } as const;
const FIELD_COUNT = Object.keys(FIELD).length;

type Field = keyof typeof FIELD;
type Outcomes = Pick<OutcomeSum, 'succeeded' | 'failures' | 'sumMs'>;

/** A queue or a call. */
export interface Subject {
  readonly kind: 'queue' | 'call';
  readonly name: string;
}

/** A ring of steps. Each slot records its step, so a value of an earlier day is never read. */
class Series {
  readonly #steps = new Int32Array(STEPS).fill(-1);
  readonly #values = new Float32Array(STEPS * FIELD_COUNT);
  latestStep = 0;

  get(step: number, field: Field): number | null {
    const slot = step % STEPS;
    const value = this.#values[slot * FIELD_COUNT + FIELD[field]]!;
    return this.#steps[slot] === step && !Number.isNaN(value) ? value : null;
  }

  update(step: number, field: Field, change: (value: number) => number): void {
    const slot = step % STEPS;
    if (this.#steps[slot] !== step) this.#values.fill(Number.NaN, slot * FIELD_COUNT, (slot + 1) * FIELD_COUNT);
    this.#steps[slot] = step;
    this.#values[slot * FIELD_COUNT + FIELD[field]] = change(this.get(step, field) ?? 0);
    this.latestStep = Math.max(this.latestStep, step);
  }
}

/** The last day of each queue and call, and of all queues together, by the minute. */
export class DayHistory {
  /** The least recently updated first. */
  readonly #series = new Map<string, Series>();
  readonly #allQueues = new Series();

  constructor(private readonly seriesMax = SERIES_MAX) {}

  /** Spreads outcomes evenly over a period, which must not be empty. */
  addOutcomes(subject: Subject, { succeeded, failures, sumMs }: Outcomes, fromMs: number, untilMs: number): void {
    const lastStep = stepOf(untilMs);
    for (const series of this.#targets(subject, lastStep)) {
      for (let step = Math.max(stepOf(fromMs), lastStep - STEPS + 1); step <= lastStep; step++) {
        const overlapMs = Math.min(untilMs, (step + 1) * STEP_MS) - Math.max(fromMs, step * STEP_MS);
        const share = overlapMs / (untilMs - fromMs);
        series.update(step, 'succeeded', (sum) => sum + share * succeeded);
        series.update(step, 'failed', (sum) => sum + share * failures);
        series.update(step, 'duration', (sum) => sum + share * sumMs);
      }
    }
  }

  addWait(queue: string, waitMs: number, atMs: number): void {
    const step = stepOf(atMs);
    for (const series of this.#targets({ kind: 'queue', name: queue }, step))
      series.update(step, 'wait', (longest) => Math.max(longest, waitMs));
  }

  /** From the first measurement of the last day on. Without a subject, it covers all queues. */
  read(subject: Subject | undefined, nowMs: number): History {
    const series = (subject === undefined ? this.#allQueues : this.#series.get(keyOf(subject))) ?? new Series();
    const day = Array.from({ length: STEPS }, (_, index) => stepOf(nowMs) - STEPS + 1 + index);
    const first = day.findIndex((step) => (series.get(step, 'succeeded') ?? series.get(step, 'wait')) !== null);
    const steps = first === -1 ? [] : day.slice(first);
    const column = (field: Field): (number | null)[] => steps.map((step) => rounded(series.get(step, field)));
    return {
      fromMs: (steps[0] ?? stepOf(nowMs)) * STEP_MS,
      stepMs: STEP_MS,
      succeeded: column('succeeded'),
      failed: column('failed'),
      waitMs: subject?.kind === 'call' ? steps.map((step) => meanDurationMs(series, step)) : column('wait'),
    };
  }

  #targets(subject: Subject, step: number): Series[] {
    const targets = subject.kind === 'queue' ? [this.#allQueues] : [];
    const key = keyOf(subject);
    const own = this.#series.get(key) ?? this.#allocate(step);
    if (own === undefined) return targets;
    this.#series.delete(key);
    this.#series.set(key, own);
    return [own, ...targets];
  }

  /** Only an idle series is evicted. Otherwise one subject too many would evict all the others in turn. */
  #allocate(step: number): Series | undefined {
    const [oldest] = this.#series;
    if (oldest === undefined || this.#series.size < this.seriesMax) return new Series();
    const [key, { latestStep }] = oldest;
    if (latestStep >= step - 1) return undefined;
    this.#series.delete(key);
    return new Series();
  }
}

function meanDurationMs(series: Series, step: number): number | null {
  const count = (series.get(step, 'succeeded') ?? 0) + (series.get(step, 'failed') ?? 0);
  return count === 0 ? null : rounded((series.get(step, 'duration') ?? 0) / count);
}

function keyOf({ kind, name }: Subject): string {
  return `${kind} ${name}`;
}

function stepOf(timeMs: number): number {
  return Math.floor(timeMs / STEP_MS);
}

function rounded(value: number | null): number | null {
  return value === null ? null : Math.round(value * 100) / 100;
}
