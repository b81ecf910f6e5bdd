import { randomUUID } from 'node:crypto';
import { create } from '@bufbuild/protobuf';
import { Inject, Injectable } from '@nestjs/common';
import { Bus, type Message, Subscribe, Work } from '@trunkline/nest';
import { QUERY_CONFIG } from '../config.js';
import type { QueryConfig } from '../config.js';
import { QueryJobs, QueryPages, QueryStates } from '../contracts.js';
import { QueryDatabase } from '../data/database.js';
import { QueryError } from '../data/query-error.js';
import { CHUNK_LIMITS, atMost, packed } from '../data/row-chunks.js';
import {
  type QueryJob,
  QueryPageSchema,
  type QueryState,
  QueryStateSchema,
  QueryStep,
} from '../gen/trunkline/query/v1/query_pb.js';
import { QueryJobBook } from './query-jobs.js';

/** Larger than the frames of a stream: each is on disk before the next one is sent. */
const PAGE_LIMITS = { ...CHUNK_LIMITS, chunkBytesMax: 256 * 1024, chunkRowsMax: 8_192 };
/** How often a job tells how far it is, ms. */
const TOLD_EVERY_MS = 500;

/** Runs long queries. One that dies with its process is begun anew by another worker. */
@Injectable()
export class QueryWorker {
  /** Jobs under way in this process, and how to stop them. */
  readonly #running = new Map<string, AbortController>();

  constructor(
    private readonly bus: Bus,
    private readonly book: QueryJobBook,
    private readonly database: QueryDatabase,
    @Inject(QUERY_CONFIG) private readonly config: QueryConfig,
  ) {}

  @Work(QueryJobs, { order: 'key', concurrency: 2 })
  async run({ id, sql, caller }: QueryJob, message: Message): Promise<void> {
    const before = await this.book.find(id);
    if (before !== undefined && before.step > QueryStep.RUNNING) return; // Cancelled while it waited, or done.
    const state = create(QueryStateSchema, {
      id,
      sql,
      caller,
      step: QueryStep.RUNNING,
      run: randomUUID(),
      worker: String(process.pid),
      queuedAtMs: before?.queuedAtMs ?? BigInt(message.timestampMs),
      startedAtMs: BigInt(Date.now()),
    });
    const stop = new AbortController();
    this.#running.set(id, stop);
    try {
      await this.#run(state, AbortSignal.any([stop.signal, message.signal]));
      state.step = QueryStep.DONE;
    } catch (reason) {
      if (message.signal.aborted || !(reason instanceof QueryError)) throw reason; // Another attempt, elsewhere.
      state.step = stop.signal.aborted ? QueryStep.CANCELLED : QueryStep.FAILED;
      if (!stop.signal.aborted) state.error = `${reason.code}: ${reason.message}`;
    } finally {
      this.#running.delete(id);
    }
    state.endedAtMs = BigInt(Date.now());
    await this.book.say(state);
  }

  /** Every process hears it; the one that runs the job stops it. */
  @Subscribe(QueryStates, { broadcast: true })
  stop(state: QueryState | null): void {
    if (state?.step === QueryStep.CANCELLED) this.#running.get(state.id)?.abort();
  }

  async #run(state: QueryState, signal: AbortSignal): Promise<void> {
    const { jobTimeMsMax, jobBytesMax, streamRowsMax } = this.config.limits;
    await this.book.say(state);
    const answer = await this.database.query(state.sql, signal, jobTimeMsMax);
    state.columns = answer.columns.map(({ name, type }) => ({ $typeName: 'trunkline.query.v1.Column', name, type }));
    let bytes = 0;
    let toldMs = performance.now();
    for await (const { rowsJson, rowCount } of packed(atMost(streamRowsMax, answer.rows), PAGE_LIMITS)) {
      bytes += rowsJson.byteLength;
      if (bytes > jobBytesMax) {
        throw new QueryError('QUERY_TOO_LARGE', `over ${jobBytesMax} bytes of rows: narrow the query down`);
      }
      const page = create(QueryPageSchema, { run: state.run, rowsJson, rowCount });
      await this.bus.publish(QueryPages, page, { key: state.id });
      state.rowCount += rowCount;
      if (performance.now() - toldMs < TOLD_EVERY_MS) continue;
      toldMs = performance.now();
      await this.book.say(state);
    }
  }
}
