import { once } from 'node:events';
import { HttpException } from '@nestjs/common';
import { RemoteError, TrunklineError } from 'trunkline';
import type { FastifyReply } from 'fastify';
import type { RowChunk } from '../gen/trunkline/query/v1/query_pb.js';

/** A chunk of a streamed call, or a page of a job's output. */
type Rows = Pick<RowChunk, 'columns' | 'rowsJson' | 'rowCount'>;

/**
 * Streams rows as JSON lines, starting with the columns. Nothing is written before the first chunk arrives, so that a
 * rejected query still gets an HTTP error status.
 */
export async function streamRows(chunks: AsyncIterable<Rows>, reply: FastifyReply, signal: AbortSignal): Promise<void> {
  const iterator = chunks[Symbol.asyncIterator]();
  const first = await iterator.next();
  reply.hijack();
  const { raw } = reply;
  raw.writeHead(200, { 'content-type': 'application/x-ndjson' });
  try {
    for await (const text of lines(first, iterator)) if (!raw.write(text)) await once(raw, 'drain', { signal });
    raw.end();
  } catch (reason) {
    // The status has been sent, so the error goes in a last line. Aborting the connection marks the response as
    // incomplete.
    raw.write(`${JSON.stringify({ error: errorText(reason) })}\n`, () => raw.destroy());
  } finally {
    await iterator.return?.();
  }
}

/** Each row is already on its own line, so a large result is converted without parsing it. */
async function* lines(first: IteratorResult<Rows>, iterator: AsyncIterator<Rows>): AsyncGenerator<string> {
  for (let next = first; next.done !== true; next = await iterator.next()) {
    const { columns, rowsJson, rowCount } = next.value;
    if (columns.length > 0) yield `${JSON.stringify(columns.map(({ name, type }) => ({ name, type })))}\n`;
    if (rowCount > 0) yield Buffer.from(rowsJson).toString().slice('[\n'.length, -']'.length).replaceAll(',\n', '\n');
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
