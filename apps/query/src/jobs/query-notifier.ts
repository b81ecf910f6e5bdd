import { create } from '@bufbuild/protobuf';
import type { Json } from '@duckdb/node-api';
import { Inject, Injectable } from '@nestjs/common';
import { Bus, type JobFailure, OnJobFailed } from 'trunkline';
import { QUERY_CONFIG } from '../config.js';
import type { QueryConfig } from '../config.js';
import { QueryFinished, QueryJobs } from '../contracts.js';
import { shownRow } from '../data/cell-text.js';
import {
  type QueryJob,
  type QueryPage,
  type QueryState,
  QueryFinishedSchema,
} from '../gen/trunkline/query/v1/query_pb.js';

/** The column names and ten rows. */
const PREVIEW_LINES = 11;
const PREVIEW_COLUMNS = 20;
/** Captures the start of a cell that is too long for the preview. */
const LONG_CELL = /^(.{60}).+/su;

/** How a query has ended. */
export interface QueryOutcome {
  readonly error: string;
  readonly rowCount?: number;
  readonly warnings?: string[];
  readonly preview?: string[];
}

/** Publishes `query.finished` for the jobs that have an address. The email service turns it into an e-mail. */
@Injectable()
export class QueryNotifier {
  constructor(
    private readonly bus: Bus,
    @Inject(QUERY_CONFIG) private readonly config: QueryConfig,
  ) {}

  async notify({ id, email, sql }: QueryJob, outcome: QueryOutcome): Promise<void> {
    if (email === '') return;
    const rowsUrl = `${this.config.publicUrl}/queries/${encodeURIComponent(id)}/rows`;
    await this.bus.publish(QueryFinished, create(QueryFinishedSchema, { id, email, sql, rowsUrl, ...outcome }), {
      key: id,
    });
  }

  /** The job has used all its attempts, for example because it crashed its workers. */
  @OnJobFailed(QueryJobs, { from: 'earliest' })
  async notifyOfFailure(job: QueryJob | undefined, { error }: JobFailure): Promise<void> {
    if (job !== undefined) await this.notify(job, { error: `${error.code}: ${error.text}` });
  }
}

/** Adds the lines of a page to the preview of a result, until that is full. */
export function extendPreview(preview: string[], { rowsJson, rowCount }: QueryPage, { columns }: QueryState): void {
  if (preview.length >= PREVIEW_LINES) return;
  const heading = preview.length === 0 ? [columns.map(({ name }) => name)] : [];
  const rows = rowCount === 0 ? [] : (JSON.parse(Buffer.from(rowsJson).toString()) as Json[][]);
  for (const row of [...heading, ...rows].slice(0, PREVIEW_LINES - preview.length)) {
    const cells = shownRow(row.slice(0, PREVIEW_COLUMNS), columns).map(
      (text) => text && text.replace(LONG_CELL, '$1…'),
    );
    preview.push(JSON.stringify(row.length > cells.length ? [...cells, '…'] : cells));
  }
}
