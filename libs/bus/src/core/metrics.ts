import type { Clock } from '@trunkline/kernel';
import { RetryLater } from './error.js';
import type { BusHealth, HandlerHealth } from './health.js';
import type { SendKind } from './interceptor.js';
import { errorName, propertyOf } from './thrown-value.js';

/** Up to how many seconds each place of {@link Durations} counts: what OpenTelemetry's conventions advise for messaging. */
export const DURATION_BOUNDS_S: readonly number[] = [
  0.005, 0.01, 0.025, 0.05, 0.075, 0.1, 0.25, 0.5, 0.75, 1, 2.5, 5, 7.5, 10,
];
const BOUNDS_MS = DURATION_BOUNDS_S.map((seconds) => seconds * 1_000);

/** How long something took, counted by its length. */
export class Durations {
  /** One for each bound, and a last one for what took longer than all of them. */
  readonly counts: number[] = Array.from({ length: BOUNDS_MS.length + 1 }, () => 0);
  sumMs = 0;

  add(durationMs: number): void {
    let at = 0;
    while (at < BOUNDS_MS.length && durationMs > BOUNDS_MS[at]!) at++;
    this.counts[at]! += 1;
    this.sumMs += durationMs;
  }
}

/** Kinds of errors that are told apart; more of them count as `_OTHER`. */
const ERROR_TYPES_MAX = 20;

/**
 * How long something took, by how it ended. Counts in plain numbers, whether somebody reads them or not: 0.6 µs a message,
 * most of it the clock.
 */
export class Outcomes {
  readonly well = new Durations();
  /** By {@link errorType}. */
  readonly failed = new Map<string, Durations>();

  constructor(readonly clock: Pick<Clock, 'monotonicMs'>) {}

  /** `reason`: why it failed. `RetryLater` is no failure. */
  add(startedMs: number, reason?: unknown): void {
    const durations = reason === undefined || reason instanceof RetryLater ? this.well : this.#failed(reason);
    durations.add(this.clock.monotonicMs() - startedMs);
  }

  #failed(reason: unknown): Durations {
    const known = errorType(reason);
    const type = this.failed.has(known) || this.failed.size < ERROR_TYPES_MAX ? known : OTHER;
    let durations = this.failed.get(type);
    if (durations === undefined) this.failed.set(type, (durations = new Durations()));
    return durations;
  }
}

const OTHER = '_OTHER';

/** OpenTelemetry's `error.type`: the error's code where it has one, else its class. Never what a message says. */
export function errorType(reason: unknown): string {
  if (!(reason instanceof Error)) return OTHER;
  const code = propertyOf(reason, 'code');
  return typeof code === 'string' && /^[A-Z][A-Z0-9_]{0,63}$/.test(code) ? code : errorName(reason).slice(0, 64);
}

/** What was sent to one contract since the start of this process. */
export interface SendMetrics {
  readonly kind: SendKind;
  readonly channel: string;
  /** Until the engine was answerable for it; of requests, until the answer. */
  readonly outcomes: Outcomes;
}

/** What one handler did since the start of this process. */
export interface HandlerMetrics {
  readonly health: HandlerHealth;
  /** How long it ran, each attempt. Of batches the wait for others is part; of streams the time until the last item. */
  readonly outcomes: Outcomes;
  /** Messages that its group has not acknowledged, asked of the engine; undefined where nobody can tell. Never rejects. */
  readonly lag: () => Promise<number | undefined>;
}

/** What metrics are made of. */
export interface BusMetrics {
  readonly service: string;
  /** The engine's name. */
  readonly engine: string;
  readonly health: BusHealth;
  readonly sends: readonly SendMetrics[];
  readonly handlers: readonly HandlerMetrics[];
}
