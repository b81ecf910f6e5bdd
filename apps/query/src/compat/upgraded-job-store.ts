import { Injectable } from '@nestjs/common';
import { Bus, type JobStatus } from 'trunkline';
import { QueryJobs } from '../contracts.js';
import type { QueryJob, QueryState } from '../gen/trunkline/query/v1/query_pb.js';
import { EarlierQueries, isFinished } from './earlier-queries.js';
import { QueryJobStore } from '../jobs/query-job-store.js';

/** How far a record's timestamp may be from the time at which its job was enqueued. */
const HISTORY_MARGIN_MS = 1_000;

/** Adds the queries of version 0.1.0, which were not tracked jobs, and the payloads that releases up to 0.3.0 did not keep. */
@Injectable()
export class UpgradedJobStore extends QueryJobStore {
  constructor(
    bus: Bus,
    private readonly earlier: EarlierQueries,
  ) {
    super(bus);
  }

  /** Version 0.1.0 left a cancelled query in the queue. */
  override async enqueue(job: QueryJob): Promise<void> {
    const stored = await this.earlier.find(job.id);
    if (stored === undefined || !isFinished(stored)) await super.enqueue(job);
  }

  override async cancel(id: string): Promise<void> {
    const [stored, current] = await Promise.all([this.earlier.find(id), super.find(id)]);
    if (stored !== undefined && !isFinished(stored) && current === undefined) await this.earlier.cancel(stored);
    await super.cancel(id);
  }

  override async find(id: string): Promise<QueryState | undefined> {
    const stored = await this.earlier.find(id);
    return stored !== undefined && isFinished(stored) ? stored : ((await super.find(id)) ?? stored);
  }

  override async latest(limit: number): Promise<readonly QueryState[]> {
    const [current, stored] = await Promise.all([super.latest(limit), this.earlier.all()]);
    const ids = new Set(newest(stored, limit).map(({ id }) => id));
    const earlier = await Promise.all([...ids].map((id) => this.find(id)));
    return newest(
      [...current.filter(({ id }) => !ids.has(id)), ...earlier.filter((state) => state !== undefined)],
      limit,
    );
  }

  protected override async statesOf(statuses: readonly JobStatus<QueryJob>[]): Promise<QueryState[]> {
    const states = await super.statesOf(statuses);
    await this.#describeFromHistory(states.filter(({ sql }) => sql === ''));
    return states;
  }

  /** Sets the SQL and the caller from the queue's records, for jobs without a payload, such as cancelled ones. */
  async #describeFromHistory(states: readonly QueryState[]): Promise<void> {
    if (states.length === 0) return;
    const missing = new Map(states.map((state) => [state.id, state]));
    const times = states.map(({ queuedAtMs }) => Number(queuedAtMs));
    const since = new Date(Math.min(...times) - HISTORY_MARGIN_MS);
    const until = new Date(Math.max(...times) + HISTORY_MARGIN_MS);
    for await (const { payload } of this.bus.history(QueryJobs, { since, until })) {
      const { id, caller, sql } = payload;
      const state = missing.get(id);
      if (state === undefined || sql === '') continue;
      Object.assign(state, { caller, sql });
      missing.delete(id);
      if (missing.size === 0) return;
    }
  }
}

function newest(states: readonly QueryState[], limit: number): QueryState[] {
  return states.toSorted((a, b) => Number(b.queuedAtMs - a.queuedAtMs)).slice(0, limit);
}
