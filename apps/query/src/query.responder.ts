import { create } from '@bufbuild/protobuf';
import { Inject, Injectable } from '@nestjs/common';
import { CallFailed, type Message, Respond } from 'trunkline';
import { QUERY_CONFIG } from './config.js';
import type { QueryConfig } from './config.js';
import { RunQuery, StreamRows } from './contracts.js';
import { QueryError } from './data/query-error.js';
import { QuerySlots } from './data/query-slots.js';
import { limitRows, takeRows, chunkRows } from './data/row-chunks.js';
import {
  type QueryResult,
  QueryResultSchema,
  type RowChunk,
  RowChunkSchema,
  type RunQuery as RunQueryMessage,
} from './gen/trunkline/query/v1/query_pb.js';
import { DatabaseProcess, type JsonQuery } from './process/database-process.js';

/**
 * The responders' concurrency. It is far above the number of `QuerySlots`, so that excess requests wait there instead
 * of in the bus's queue. Under overload, `QuerySlots` rejects them sooner.
 */
const MAX_OPEN_REQUESTS = 256;

/** Responds to the calls `query.run` and `query.rows`, so that callers need no database of their own. */
@Injectable()
export class QueryResponder {
  readonly #callSlots = new QuerySlots(4);
  /** A slow download keeps its slot, so streams have more of them. */
  readonly #streamSlots = new QuerySlots(32);

  constructor(
    private readonly database: DatabaseProcess,
    @Inject(QUERY_CONFIG) private readonly config: QueryConfig,
  ) {}

  @Respond(RunQuery, { concurrency: MAX_OPEN_REQUESTS })
  async run(query: RunQueryMessage, message: Message): Promise<QueryResult> {
    const release = await this.#callSlots.acquire().catch(throwCallError);
    return await this.#firstRows(query, message).catch(throwCallError).finally(release);
  }

  @Respond(StreamRows, { concurrency: MAX_OPEN_REQUESTS })
  async *rows(query: RunQueryMessage, message: Message): AsyncGenerator<RowChunk, void, undefined> {
    const release = await this.#streamSlots.acquire().catch(throwCallError);
    try {
      yield* this.#chunks(query, message);
    } catch (reason) {
      throwCallError(reason);
    } finally {
      release();
    }
  }

  async #firstRows(query: RunQueryMessage, message: Message): Promise<QueryResult> {
    const startedMs = performance.now();
    const { maxResponseRows, maxResponseBytes } = this.config.limits;
    const maxRows = bounded(query.rowsMax, maxResponseRows);
    const result = await this.#query(query.sql, message.signal);
    const rows: { values: string[] }[] = [];
    let more = false;
    let bytes = 0;
    for await (const batch of result.rows) {
      for (const row of batch) {
        if (rows.length === maxRows) more = true;
        else {
          const values = (JSON.parse(row) as unknown[]).map((value) => JSON.stringify(value));
          bytes += values.reduce((sum, value) => sum + Buffer.byteLength(value), 0);
          if (bytes > maxResponseBytes) throw tooLarge(`the result exceeds ${maxResponseBytes} bytes: use stream=true`);
          rows.push({ values });
        }
      }
      if (more) break;
    }
    const tookMs = Math.round(performance.now() - startedMs);
    return create(QueryResultSchema, { columns: [...result.columns], rows, more, tookMs, warnings: result.warnings });
  }

  async *#chunks(query: RunQueryMessage, message: Message): AsyncGenerator<RowChunk, void, undefined> {
    const { maxStreamRows, maxStreamBytes } = this.config.limits;
    const result = await this.#query(query.sql, message.signal);
    try {
      yield create(RowChunkSchema, {
        columns: [...result.columns],
        warnings: result.warnings,
        rowsJson: new TextEncoder().encode('[]'),
      });
      const rows = query.rowsMax === 0 ? result.rows : takeRows(query.rowsMax, result.rows);
      let bytes = 0;
      for await (const { rowsJson, rowCount } of chunkRows(limitRows(maxStreamRows, rows))) {
        bytes += rowsJson.byteLength;
        if (bytes > maxStreamBytes) {
          throw tooLarge(`the result exceeds ${maxStreamBytes} bytes: add filters or a LIMIT`);
        }
        yield create(RowChunkSchema, { rowsJson, rowCount });
      }
    } finally {
      await result.rows.return();
    }
  }

  #query(sql: string, signal: AbortSignal): Promise<JsonQuery> {
    return this.database.query(sql, signal, this.config.limits.timeoutMs);
  }
}

/** Converts a QueryError to the error that the caller receives. */
function throwCallError(reason: unknown): never {
  throw reason instanceof QueryError ? new CallFailed(reason.code, reason.message) : reason;
}

function tooLarge(message: string): CallFailed {
  return new CallFailed('QUERY_TOO_LARGE', message);
}

function bounded(requested: number, max: number): number {
  return requested === 0 ? max : Math.min(requested, max);
}
