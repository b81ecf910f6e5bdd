import { randomUUID } from 'node:crypto';
import { create } from '@bufbuild/protobuf';
import { Inject, Injectable } from '@nestjs/common';
import { Bus, type Message, Subscribe, Work } from '@trunkline/nest';
import { QUERY_CONFIG } from '../config.js';
import type { QueryConfig } from '../config.js';
import { QueryJobs, QueryPages, QueryStates } from '../contracts.js';
import { QueryDatabase } from '../data/database.js';
import { QueryError } from '../data/query-error.js';
import { CHUNK_LIMITS, type ChunkLimits, limitRows, chunkRows } from '../data/row-chunks.js';
import {
  type QueryJob,
  QueryPageSchema,
  type QueryState,
  QueryStateSchema,
  QueryStep,
} from '../gen/trunkline/query/v1/query_pb.js';
import { QueryJobStore } from './query-job-store.js';

/** Pages are larger than stream chunks, because each page is written to disk before the next is sent. */
const PAGE_LIMITS: ChunkLimits = { ...CHUNK_LIMITS, maxChunkBytes: 256 * 1024, maxChunkRows: 8_192 };
/** The interval at which a running job publishes its progress. */
const PROGRESS_INTERVAL_MS = 500;

/** Runs query jobs. If a worker crashes, another worker restarts its query from the beginning. */
@Injectable()
export class QueryWorker {
  /** The abort controllers of the jobs running in this process, by job ID. */
  readonly #running = new Map<string, AbortController>();

  constructor(
    private readonly bus: Bus,
    private readonly store: QueryJobStore,
    private readonly database: QueryDatabase,
    @Inject(QUERY_CONFIG) private readonly config: QueryConfig,
  ) {}

  @Work(QueryJobs, { order: 'key', concurrency: 2 })
  async run({ id, sql, caller }: QueryJob, message: Message): Promise<void> {
    const previous = await this.store.find(id);
    if (previous !== undefined && previous.step > QueryStep.RUNNING) return; // Cancelled while queued, or already finished.
    const state = create(QueryStateSchema, {
      id,
      sql,
      caller,
      step: QueryStep.RUNNING,
      run: randomUUID(),
      worker: String(process.pid),
      queuedAtMs: previous?.queuedAtMs ?? BigInt(message.timestampMs),
      startedAtMs: BigInt(Date.now()),
    });
    const stop = new AbortController();
    this.#running.set(id, stop);
    try {
      await this.#run(state, AbortSignal.any([stop.signal, message.signal]));
      state.step = QueryStep.DONE;
    } catch (reason) {
      if (message.signal.aborted || !(reason instanceof QueryError)) throw reason; // The bus redelivers the job.
      state.step = stop.signal.aborted ? QueryStep.CANCELLED : QueryStep.FAILED;
      if (!stop.signal.aborted) state.error = `${reason.code}: ${reason.message}`;
    } finally {
      this.#running.delete(id);
    }
    state.endedAtMs = BigInt(Date.now());
    await this.store.publishState(state);
  }

  /** Every process receives the cancellation, and the one that runs the job aborts it. */
  @Subscribe(QueryStates, { broadcast: true })
  stop(state: QueryState | null): void {
    if (state?.step === QueryStep.CANCELLED) this.#running.get(state.id)?.abort();
  }

  async #run(state: QueryState, signal: AbortSignal): Promise<void> {
    const { jobTimeoutMs, maxJobBytes, maxStreamRows } = this.config.limits;
    await this.store.publishState(state);
    const result = await this.database.query(state.sql, signal, jobTimeoutMs);
    state.columns = result.columns.map(({ name, type }) => ({ $typeName: 'trunkline.query.v1.Column', name, type }));
    let bytes = 0;
    let reportedMs = performance.now();
    for await (const { rowsJson, rowCount } of chunkRows(limitRows(maxStreamRows, result.rows), PAGE_LIMITS)) {
      bytes += rowsJson.byteLength;
      if (bytes > maxJobBytes) {
        throw new QueryError('QUERY_TOO_LARGE', `the result exceeds ${maxJobBytes} bytes: add filters or a LIMIT`);
      }
      const page = create(QueryPageSchema, { run: state.run, rowsJson, rowCount });
      await this.bus.publish(QueryPages, page, { key: state.id });
      state.rowCount += rowCount;
      if (performance.now() - reportedMs < PROGRESS_INTERVAL_MS) continue;
      reportedMs = performance.now();
      await this.store.publishState(state);
    }
  }
}
