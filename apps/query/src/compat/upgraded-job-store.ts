import { Injectable } from '@nestjs/common';
import { Bus } from 'trunkline';
import type { QueryJob, QueryState } from '../gen/trunkline/query/v1/query_pb.js';
import { EarlierQueries, isFinished } from './earlier-queries.js';
import { QueryJobStore } from './query-job-store.js';

/** Adds the queries of version 0.1.0, which were not tracked jobs. */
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
}

function newest(states: readonly QueryState[], limit: number): QueryState[] {
  return states.toSorted((a, b) => Number(b.queuedAtMs - a.queuedAtMs)).slice(0, limit);
}
