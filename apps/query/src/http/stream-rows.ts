import { once } from 'node:events';
import { HttpException } from '@nestjs/common';
import { RemoteError, TrunklineError } from 'trunkline';
import type { FastifyReply } from 'fastify';
import type { RowChunk } from '../gen/trunkline/query/v1/query_pb.js';
import type { RowFormat } from './row-formats.js';

/** A client that reads nothing for this long is disconnected, which frees its query. */
const MAX_STALL_MS = 600_000;

/** A chunk of a streamed call, or a page of a job's output. */
type Rows = Pick<RowChunk, 'columns' | 'rowsJson' | 'rowCount' | 'warnings'>;

/**
 * Streams rows, starting with the columns. Nothing is written before the first chunk arrives, so that a
 * rejected query still gets an HTTP error status.
 */
export async function streamRows(
  chunks: AsyncIterable<Rows>,
  format: RowFormat,
  reply: FastifyReply,
  signal: AbortSignal,
): Promise<void> {
  const iterator = chunks[Symbol.asyncIterator]();
  const first = await iterator.next();
  reply.hijack();
  const { raw } = reply;
  raw.writeHead(200, { ...format.headers, ...warningsHeader(first.done === true ? [] : first.value.warnings) });
  try {
    for await (const text of lines(first, iterator, format)) {
      if (raw.write(text)) continue;
      const stalled = setTimeout(() => raw.destroy(), MAX_STALL_MS);
      await once(raw, 'drain', { signal }).finally(() => clearTimeout(stalled));
    }
    raw.end();
  } catch (reason) {
    // The status has been sent, so the error goes in a last line. Aborting the connection marks the response as
    // incomplete.
    raw.write(format.error(errorText(reason)), () => raw.destroy());
  } finally {
    await iterator.return?.();
  }
}

/** A JSON array. Other characters than printable ASCII are escaped, because a header cannot hold them. */
function warningsHeader(warnings: readonly string[]): Record<string, string> {
  if (warnings.length === 0) return {};
  const escape = (character: string): string => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return { 'query-warnings': JSON.stringify(warnings).replaceAll(/[^ -~]/g, escape) };
}

async function* lines(
  first: IteratorResult<Rows>,
  iterator: AsyncIterator<Rows>,
  format: RowFormat,
): AsyncGenerator<string> {
  if (first.done === true) return;
  const { columns } = first.value;
  yield format.heading(columns);
  for (let next: IteratorResult<Rows> = first; next.done !== true; next = await iterator.next()) {
    const { rowsJson, rowCount } = next.value;
    if (rowCount > 0) yield format.rows(Buffer.from(rowsJson).toString(), columns);
  }
}

function errorText(reason: unknown): string {
  if (reason instanceof RemoteError) return `${reason.remote.code}: ${reason.remote.text}`;
  return reason instanceof TrunklineError ? `${reason.code}: ${reason.detail}` : String(reason);
}

const STATUS: Readonly<Record<string, number>> = {
  QUERY_REFUSED: 400,
  QUERY_TOO_LARGE: 400,
  QUERY_TIMED_OUT: 408,
  QUERY_CANCELLED: 499,
  OVERLOADED: 503,
};

/** Converts a bus error to an HTTP exception. Other errors are returned unchanged. */
export function toHttpError(reason: unknown): unknown {
  if (!(reason instanceof TrunklineError)) return reason;
  if (reason instanceof RemoteError) {
    const { code, text } = reason.remote;
    return httpError(STATUS[code] ?? 500, code, text);
  }
  return httpError(reason.code === 'TIMED_OUT' ? 504 : 503, reason.code, reason.message);
}

function httpError(statusCode: number, code: string, message: string): HttpException {
  return new HttpException({ statusCode, code, message }, statusCode);
}
