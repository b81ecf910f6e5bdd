import type { IncomingMessage, ServerResponse } from 'node:http';
import { HttpError } from '../core/route.js';

const BODY_BYTES_MAX = 4 * 1024 * 1024;

export function sendJson(response: ServerResponse, status: number, value: unknown): void {
  const body = JSON.stringify(value ?? null);
  const length = Buffer.byteLength(body);
  response.writeHead(status, { 'content-type': 'application/json; charset=utf-8', 'content-length': length }).end(body);
}

/**
 * Reads a JSON object. Another site cannot send this content type without a CORS preflight, which the console rejects.
 *
 * @param parsed The body, if a framework has already read it.
 */
export async function readJsonBody(
  request: IncomingMessage,
  parsed: unknown,
): Promise<Readonly<Record<string, unknown>>> {
  if (!/^application\/json\s*(;|$)/i.test(request.headers['content-type'] ?? '')) {
    throw new HttpError(415, 'The request body must have the content type application/json.');
  }
  const body = request.readableEnded ? (parsed ?? {}) : parse(await readBytes(request));
  if (typeof body !== 'object' || body === null || Array.isArray(body)) {
    throw new HttpError(400, 'The request body must be a JSON object.');
  }
  return body as Record<string, unknown>;
}

function readBytes(request: IncomingMessage): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    let bytes = 0;
    request.on('data', (chunk: Buffer) => {
      bytes += chunk.length;
      if (bytes <= BODY_BYTES_MAX) chunks.push(chunk);
      else reject(new HttpError(413, `The request body is larger than ${BODY_BYTES_MAX} bytes.`));
    });
    request.on('end', () => resolve(Buffer.concat(chunks)));
    request.on('error', (cause) => reject(new HttpError(400, 'The request body is incomplete.', { cause })));
  });
}

function parse(bytes: Buffer): unknown {
  try {
    return bytes.length === 0 ? {} : JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(bytes));
  } catch (cause) {
    throw new HttpError(400, 'The request body is not valid JSON in UTF-8.', { cause });
  }
}
