import { randomUUID } from 'node:crypto';
import { create } from '@bufbuild/protobuf';
import { Injectable } from '@nestjs/common';
import { Bus, Schedule, type Table, every } from '@trunkline/nest';
import { JOB_RETENTION_MS, QueryJobs, QueryPages, QueryStates } from '../contracts.js';
import {
  QueryJobSchema,
  type QueryState,
  QueryStateSchema,
  QueryStep,
  type RowChunk,
  RowChunkSchema,
} from '../gen/trunkline/query/v1/query_pb.js';

const CLEANUP_INTERVAL_MS = 600_000;

/** Creates query jobs, and reads their states and results from any process. */
@Injectable()
export class QueryJobStore {
  readonly #states: Table<QueryState>;

  constructor(private readonly bus: Bus) {
    this.#states = bus.table(QueryStates);
  }

  /** Resolves with the id once the job is in the queue. */
  async add(sql: string, caller: string): Promise<string> {
    const id = randomUUID();
    const queuedAtMs = BigInt(Date.now());
    await this.publishState(create(QueryStateSchema, { id, caller, sql, step: QueryStep.QUEUED, queuedAtMs }));
    await this.bus.enqueue(QueryJobs, create(QueryJobSchema, { id, caller, sql }), { key: caller });
    return id;
  }

  async publishState(state: QueryState): Promise<void> {
    await this.bus.publish(QueryStates, state, { key: state.id });
  }

  async find(id: string): Promise<QueryState | undefined> {
    await this.#states.ready();
    return this.#states.get(id);
  }

  /** Returns all retained jobs, newest first. */
  async all(): Promise<readonly QueryState[]> {
    await this.#states.ready();
    const states = Array.from(this.#states, ([, state]) => state);
    return states.toSorted((a, b) => Number(b.queuedAtMs - a.queuedAtMs));
  }

  /**
   * Yields the rows of a finished job, in the same order on every read. Throws if the log does not return all of them.
   */
  async *rows(state: QueryState): AsyncGenerator<RowChunk, void, undefined> {
    const { id, run, columns, startedAtMs, endedAtMs } = state;
    yield create(RowChunkSchema, { columns });
    const time = { since: new Date(Number(startedAtMs)), until: new Date(Number(endedAtMs) + 1) };
    let found = 0;
    for await (const { payload, message } of this.bus.history(QueryPages, time)) {
      if (message.key !== id || payload.run !== run) continue;
      const { rowsJson, rowCount } = payload;
      found += rowCount;
      yield create(RowChunkSchema, { rowsJson, rowCount });
    }
    if (found !== state.rowCount) {
      throw new Error(`${QueryPages.name} holds ${found} of ${state.rowCount} rows of query ${id}; run it again`);
    }
  }

  /** Deletes expired job states. A compacted topic would otherwise keep the latest state of each job indefinitely. */
  @Schedule('forget-jobs', every(CLEANUP_INTERVAL_MS))
  async deleteExpired(): Promise<void> {
    const beforeMs = Date.now() - JOB_RETENTION_MS;
    const isOld = ({ endedAtMs, queuedAtMs }: QueryState): boolean => Number(endedAtMs || queuedAtMs) < beforeMs;
    const old = (await this.all()).filter(isOld);
    await Promise.all(old.map(({ id }) => this.bus.publish(QueryStates, null, { key: id })));
  }
}
