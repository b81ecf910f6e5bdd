import { create } from '@bufbuild/protobuf';
import { Inject, Injectable } from '@nestjs/common';
import { CallFailed, type Message, Respond } from 'trunkline';
import { QUERY_CONFIG } from './config.js';
import type { QueryConfig } from './config.js';
import { RunQuery, StreamRows } from './contracts.js';
import { QueryDatabase } from './data/database.js';
import { QueryError } from './data/query-error.js';
import { limitRows, takeRows, chunkRows } from './data/row-chunks.js';
import {
  type QueryResult,
  QueryResultSchema,
  type RowChunk,
  RowChunkSchema,
  type RunQuery as RunQueryMessage,
} from './gen/trunkline/query/v1/query_pb.js';

/** Responds to the calls `query.run` and `query.rows`, so that callers need no database of their own. */
@Injectable()
export class QueryResponder {
  constructor(
    private readonly database: QueryDatabase,
    @Inject(QUERY_CONFIG) private readonly config: QueryConfig,
  ) {}

  @Respond(RunQuery, { concurrency: 4 })
  async run(query: RunQueryMessage, message: Message): Promise<QueryResult> {
    const startedMs = performance.now();
    const { maxResponseRows, maxResponseBytes } = this.config.limits;
    const maxRows = bounded(query.rowsMax, maxResponseRows);
    const result = await this.#query(query.sql, message.signal);
    const rows: { values: string[] }[] = [];
    let more = false;
    let bytes = 0;
    for await (const batch of withCallErrors(result.rows)) {
      for (const row of batch) {
        if (rows.length === maxRows) more = true;
        else {
          const values = row.map((value) => JSON.stringify(value));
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

  /** A slow download keeps its slot, so there are more of them than DuckDB has threads. */
  @Respond(StreamRows, { concurrency: 32 })
  async *rows(query: RunQueryMessage, message: Message): AsyncGenerator<RowChunk, void, undefined> {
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
      for await (const { rowsJson, rowCount } of withCallErrors(chunkRows(limitRows(maxStreamRows, rows)))) {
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

  async #query(sql: string, signal: AbortSignal) {
    try {
      return await this.database.query(sql, signal);
    } catch (reason) {
      throw toCallError(reason);
    }
  }
}

/** Passes rows through, and converts a QueryError to the error that the caller receives. */
async function* withCallErrors<T>(rows: AsyncGenerator<T, void, undefined>): AsyncGenerator<T, void, undefined> {
  try {
    yield* rows;
  } catch (reason) {
    throw toCallError(reason);
  }
}

function toCallError(reason: unknown): unknown {
  return reason instanceof QueryError ? new CallFailed(reason.code, reason.message) : reason;
}

function tooLarge(message: string): CallFailed {
  return new CallFailed('QUERY_TOO_LARGE', message);
}

function bounded(requested: number, max: number): number {
  return requested === 0 ? max : Math.min(requested, max);
}
