import { randomUUID } from 'node:crypto';
import { create } from '@bufbuild/protobuf';
import { Injectable } from '@nestjs/common';
import { Bus, type JobMessage, Work } from 'trunkline';
import { QueryJobs } from '../contracts.js';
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

/**
 * If a worker stops together with its broker, its queries block their callers for one and a half times this long.
 * DuckDB runs in a child process and never blocks the worker, so the lease can be much shorter than the default.
 */
const LEASE_MS = 6_000;

/**
 * Runs query jobs and emits their rows as output. If a worker crashes, another restarts the query instead of resuming
 * from a checkpoint, because a second run may produce the rows in a different order.
 */
@Injectable()
export class QueryWorker {
  constructor(
    private readonly bus: Bus,
    private readonly store: QueryJobStore,
    private readonly runner: QueryRunner,
    private readonly notifier: QueryNotifier,
  ) {}

  /** A query that DuckDB rejects is an outcome for its caller, so it completes the job and leaves no dead letter. */
  @Work(QueryJobs, { order: 'key', concurrency: 2, requireOutput: false, leaseMs: LEASE_MS })
  async run(job: QueryJob, message: JobMessage<QueryPage>): Promise<QueryState> {
    if (message.jobId !== job.id) {
      // Another sender has set no job id. The HTTP routes need a job with the query's id.
      await this.store.enqueue(job);
      return create(QueryStateSchema);
    }
    const { id, caller, sql } = job;
    const attempt = { run: randomUUID(), worker: String(process.pid), startedAtMs: BigInt(Date.now()) };
    const hasOutput = await this.bus.supports(QueryJobs, 'output');
    const state = create(QueryStateSchema, { id, caller, sql, ...attempt, hasOutput });
    const preview: string[] = [];
    try {
      await report(state, message);
      for await (const page of this.runner.pages(sql, state.run, message.signal)) {
        if (hasOutput) for (const part of splitPage(page)) await message.emit(part);
        if (page.columns.length > 0) state.columns = page.columns;
        state.warnings.push(...page.warnings);
        state.rowCount += page.rowCount;
        extendPreview(preview, page, state);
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

function report({ run, worker, rowCount }: QueryState, message: JobMessage<QueryPage>): Promise<void> {
  return message.progress({ run, worker, rowCount } satisfies QueryProgress);
}
