// It imports only types from the two systems, so that `npm test` can list the scenarios without BullMQ.
import { until } from '@trunkline/test-support';
import type { BullMqSide, TrunklineSide } from './sides.js';

type Observed = Record<string, unknown>;

/** What an application observes of one row of the feature tables in docs/migrating/bullmq.md. */
export interface Scenario {
  /** The row's first cell. */
  readonly row: string;
  /** A string says why BullMQ cannot run it. */
  readonly bullmq: ((side: BullMqSide) => Promise<Observed>) | string;
  readonly trunkline: (side: TrunklineSide) => Promise<Observed>;
  /** What both observe, with the settings that the row names. */
  readonly both: Observed;
  /** The other observations. The row's second cell must contain `stated`. */
  readonly differs?: Record<string, { readonly bullmq: unknown; readonly trunkline: unknown; readonly stated: string }>;
}

export const HOUR_MS = 3_600_000;

export const eventually = (condition: () => unknown) =>
  until(String(condition), async () => Boolean(await condition()), 30_000);

export const outcomeOf = (promise: Promise<unknown>) =>
  promise.then(
    () => 'resolved',
    () => 'rejected',
  );

/** A handler that returns its payload, and throws for `bad`. */
export function echo(payload: unknown): unknown {
  if (payload === 'bad') throw new Error('bad input');
  return payload;
}

/** Records the runs of `run`, which acts like `echo`. A run of `held` lasts until `release`, and ignores its signal. */
export class Runs {
  readonly started: unknown[] = [];
  overlapped = false;
  readonly #released = Promise.withResolvers<void>();
  #isHolding = false;

  readonly release = () => this.#released.resolve();

  readonly run = async (payload: unknown) => {
    this.started.push(payload);
    this.overlapped ||= this.#isHolding;
    if (payload === 'held') {
      this.#isHolding = true;
      await this.#released.promise;
      this.#isHolding = false;
    }
    return echo(payload);
  };

  async reach(count: number): Promise<unknown[]> {
    await eventually(() => this.started.length >= count);
    return [...this.started];
  }
}
