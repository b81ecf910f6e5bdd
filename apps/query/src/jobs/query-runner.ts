import { create } from '@bufbuild/protobuf';
import { Inject, Injectable } from '@nestjs/common';
import { QUERY_CONFIG } from '../config.js';
import type { QueryConfig } from '../config.js';
import { QueryError } from '../data/query-error.js';
import { CHUNK_LIMITS, type ChunkLimits, chunkRows, limitRows } from '../data/row-chunks.js';
import { type QueryPage, QueryPageSchema } from '../gen/trunkline/query/v1/query_pb.js';
import { DatabaseProcess } from '../process/database-process.js';

/** Pages are larger than stream chunks, because each page is stored before the next is sent. */
const PAGE_LIMITS: ChunkLimits = { ...CHUNK_LIMITS, maxChunkBytes: 200_000, maxChunkRows: 8_192 };

/** Runs queries within the limits of a job. */
@Injectable()
export class QueryRunner {
  constructor(
    private readonly database: DatabaseProcess,
    @Inject(QUERY_CONFIG) private readonly config: QueryConfig,
  ) {}

  /** Yields at least one page; the first has the columns. Throws a {@link QueryError} if the query fails. */
  async *pages(sql: string, run: string, signal: AbortSignal): AsyncGenerator<QueryPage, void, undefined> {
    const { jobTimeoutMs, maxJobBytes, maxStreamRows } = this.config.limits;
    const result = await this.database.query(sql, signal, jobTimeoutMs);
    let [columns, warnings] = [[...result.columns], result.warnings];
    let bytes = 0;
    for await (const { rowsJson, rowCount } of chunkRows(limitRows(maxStreamRows, result.rows), PAGE_LIMITS)) {
      bytes += rowsJson.byteLength;
      if (bytes > maxJobBytes) {
        throw new QueryError('QUERY_TOO_LARGE', `the result exceeds ${maxJobBytes} bytes: add filters or a LIMIT`);
      }
      yield create(QueryPageSchema, { run, columns, warnings, rowsJson, rowCount });
      [columns, warnings] = [[], []];
    }
    if (columns.length > 0) yield create(QueryPageSchema, { run, columns, warnings });
  }
}
