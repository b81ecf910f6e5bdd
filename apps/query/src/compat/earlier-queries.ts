import { create } from '@bufbuild/protobuf';
import { Injectable } from '@nestjs/common';
import { Bus, type Table } from 'trunkline';
import { EarlierPages, EarlierStates, JOB_RETENTION_MS } from '../contracts.js';
import { type QueryPage, QueryPageSchema, type QueryState, QueryStep } from '../gen/trunkline/query/v1/query_pb.js';

export function isFinished({ step }: QueryState): boolean {
  return step > QueryStep.RUNNING;
}

/** Reads the states and rows that earlier releases kept in topics of their own. */
@Injectable()
export class EarlierQueries {
  readonly #states: Table<QueryState>;

  constructor(private readonly bus: Bus) {
    this.#states = bus.table(EarlierStates);
  }

  async find(id: string): Promise<QueryState | undefined> {
    await this.#states.ready();
    const state = this.#states.get(id);
    return state !== undefined && isKept(state) ? state : undefined;
  }

  async all(): Promise<readonly QueryState[]> {
    await this.#states.ready();
    return Array.from(this.#states, ([, state]) => state).filter(isKept);
  }

  /** For a query that has no job with its id yet. A worker of version 0.1.0 follows the topic too. */
  async cancel(state: QueryState): Promise<void> {
    const cancelled = { ...state, step: QueryStep.CANCELLED, endedAtMs: BigInt(Date.now()) };
    await this.bus.publish(EarlierStates, cancelled, { key: state.id });
  }

  /** The stored rows of a finished query, with the columns in the first page. It yields nothing if there are none. */
  async *pages({ id, run, columns, startedAtMs, endedAtMs }: QueryState): AsyncGenerator<QueryPage, void, undefined> {
    await this.#states.ready();
    if (this.#states.get(id) === undefined) return;
    const time = { since: new Date(Number(startedAtMs)), until: new Date(Number(endedAtMs) + 1) };
    let isFirst = true;
    for await (const { payload, message } of this.bus.history(EarlierPages, time)) {
      if (message.key !== id || payload.run !== run) continue;
      yield isFirst ? create(QueryPageSchema, { ...payload, columns }) : payload;
      isFirst = false;
    }
  }
}

/**
 * Entries expire like jobs. One without a step only describes a tracked job. An unfinished one is replaced by a job when
 * a worker receives it, and must not reappear when that job has expired.
 */
function isKept({ step, endedAtMs, queuedAtMs }: QueryState): boolean {
  return step !== QueryStep.UNSPECIFIED && Number(endedAtMs || queuedAtMs) > Date.now() - JOB_RETENTION_MS;
}
