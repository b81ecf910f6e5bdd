import { create } from '@bufbuild/protobuf';
import { Injectable, type OnModuleInit } from '@nestjs/common';
import { Bus, type Table, proto, topic } from 'trunkline';
import { JOB_RETENTION_MS } from '../contracts.js';
import {
  type QueryPage,
  QueryPageSchema,
  type QueryState,
  QueryStateSchema,
  QueryStep,
} from '../gen/trunkline/query/v1/query_pb.js';

/** Where earlier releases stored the states of jobs. The key is the job's id. */
const EarlierStates = topic('query.states', proto(QueryStateSchema), {
  partitions: 1,
  compact: true,
  tombstones: true,
});

/** Where earlier releases stored the rows of jobs. */
const EarlierPages = topic('query.pages', proto(QueryPageSchema), { retentionMs: 2 * JOB_RETENTION_MS });

export function isFinished({ step }: QueryState): boolean {
  return step > QueryStep.RUNNING;
}

/** Reads the states and rows that earlier releases kept in topics of their own. */
@Injectable()
export class EarlierQueries implements OnModuleInit {
  /** Undefined in a new installation. */
  #states: Table<QueryState> | undefined;

  constructor(private readonly bus: Bus) {}

  async onModuleInit(): Promise<void> {
    const exists = await this.bus.connection.engine.capabilities.hasChannel?.(EarlierStates.name);
    if (exists === true) this.#states = this.bus.table(EarlierStates);
  }

  async find(id: string): Promise<QueryState | undefined> {
    await this.#states?.ready();
    const state = this.#states?.get(id);
    return state !== undefined && isKept(state) ? state : undefined;
  }

  async all(): Promise<readonly QueryState[]> {
    await this.#states?.ready();
    return Array.from(this.#states ?? [], ([, state]) => state).filter(isKept);
  }

  /** For a query that has no job with its id yet. A worker of version 0.1.0 follows the topic too. */
  async cancel(state: QueryState): Promise<void> {
    const cancelled = { ...state, step: QueryStep.CANCELLED, endedAtMs: BigInt(Date.now()) };
    await this.bus.publish(EarlierStates, cancelled, { key: state.id });
  }

  /** The stored rows of a finished query, with the columns in the first page. It yields nothing if there are none. */
  async *pages({ id, run, columns, startedAtMs, endedAtMs }: QueryState): AsyncGenerator<QueryPage, void, undefined> {
    await this.#states?.ready();
    if (this.#states?.get(id) === undefined) return;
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
