import { randomUUID } from 'node:crypto';
import { create } from '@bufbuild/protobuf';
import { Injectable, type OnApplicationBootstrap } from '@nestjs/common';
import { Bus, type JobMessage } from 'trunkline';
import { QueryJobs, queryJobsWithoutOutput } from '../contracts.js';
import { QueryError } from '../data/query-error.js';
import {
  type QueryJob,
  type QueryPage,
  type QueryState,
  QueryStateSchema,
  QueryStep,
} from '../gen/trunkline/query/v1/query_pb.js';
import { QueryJobStore, type QueryProgress } from './query-job-store.js';
import { QueryNotifier, extendPreview } from './query-notifier.js';
import { QueryRunner } from './query-runner.js';
import { splitPage } from './result-pages.js';

type Attempt = Pick<JobMessage, 'jobId' | 'signal' | 'progress'>;

/**
 * Runs query jobs and emits their rows as output. If a worker crashes, another restarts the query instead of resuming
 * from a checkpoint, because a second run may produce the rows in a different order.
 */
@Injectable()
export class QueryWorker implements OnApplicationBootstrap {
  constructor(
    private readonly bus: Bus,
    private readonly store: QueryJobStore,
    private readonly runner: QueryRunner,
    private readonly notifier: QueryNotifier,
  ) {}

  /** Registered with `bus.work`, because the contract depends on the engine. */
  async onApplicationBootstrap(): Promise<void> {
    const options = { order: 'key', concurrency: 2 } as const;
    if (await this.store.hasOutput()) {
      this.bus.work(QueryJobs, (job, message) => this.#run(job, message, message.emit), options);
    } else {
      this.bus.work(queryJobsWithoutOutput(), (job, message) => this.#run(job, message), options);
    }
  }

  /** A query that DuckDB rejects is an outcome for its caller, so it completes the job and leaves no dead letter. */
  async #run(job: QueryJob, message: Attempt, emit?: (page: QueryPage) => Promise<void>): Promise<QueryState> {
    if (message.jobId !== job.id) {
      // Its sender, such as version 0.1.0, set no job id. The HTTP routes need a job with the query's id.
      await this.store.enqueue(job);
      return create(QueryStateSchema);
    }
    const { id, caller, sql } = job;
    const attempt = { run: randomUUID(), worker: String(process.pid), startedAtMs: BigInt(Date.now()) };
    const state = create(QueryStateSchema, { id, caller, sql, ...attempt, hasOutput: emit !== undefined });
    const preview: string[] = [];
    try {
      await report(state, message);
      for await (const page of this.runner.pages(sql, state.run, message.signal)) {
        for (const part of splitPage(page)) await emit?.(part);
        if (page.columns.length > 0) state.columns = page.columns;
        state.warnings.push(...page.warnings);
        state.rowCount += page.rowCount;
        extendPreview(preview, page);
        void report(state, message);
      }
      state.step = QueryStep.DONE;
    } catch (reason) {
      if (message.signal.aborted || !(reason instanceof QueryError)) throw reason; // Cancelled, or to be retried.
      state.step = QueryStep.FAILED;
      state.error = `${reason.code}: ${reason.message}`;
    }
    state.endedAtMs = BigInt(Date.now());
    await this.notifier.notify(job, {
      error: state.error,
      rowCount: state.rowCount,
      warnings: state.warnings,
      preview,
    });
    return state;
  }
}

function report({ run, worker, rowCount }: QueryState, message: Attempt): Promise<void> {
  return message.progress({ run, worker, rowCount } satisfies QueryProgress);
}
