import { asError } from '@trunkline/kernel';

/** An S3 response with its body. */
export interface S3Response {
  readonly ok: boolean;
  readonly status: number;
  readonly body: Uint8Array;
  /** The code and message of an error response, such as `NoSuchKey`. */
  readonly code?: string | undefined;
  readonly message?: string | undefined;
}

const XML_BYTES_MAX = 65_536;
const ERROR_LENGTH_MAX = 300;

/** Reads at most `maxBytes` of a successful response, however much the store sends. */
export async function readResponse(response: Response, maxBytes = XML_BYTES_MAX): Promise<S3Response> {
  const { ok, status } = response;
  const body = await firstBytes(response, ok ? maxBytes : XML_BYTES_MAX);
  if (ok) return { ok, status, body };
  const xml = Buffer.from(body).toString();
  const code = /<Code>([^<]*)<\/Code>/.exec(xml)?.[1];
  return { ok, status, body, code, message: /<Message>([^<]*)<\/Message>/.exec(xml)?.[1] };
}

/** Whether the same request may succeed a moment later. `RequestTimeout` has the status 400. */
export function isTransient({ status, code }: S3Response): boolean {
  return status >= 500 || status === 429 || code === 'RequestTimeout';
}

/** The error for a failed response. `permission` is what to grant if access was denied. */
export function responseError({ status, code, message }: S3Response, permission: string): Error {
  const text = [status, code, message].filter(Boolean).join(' ').slice(0, ERROR_LENGTH_MAX);
  return new Error(`S3 responded with ${text}${code === 'AccessDenied' ? `; grant ${permission}` : ''}`);
}

/** `fetch` reports every network error as "fetch failed" or "terminated", and keeps the reason in `cause`. */
export function networkError(reason: unknown): Error {
  const error = asError(reason);
  if (error.cause === undefined) return error;
  const cause = asError(error.cause);
  return new Error(`${error.message}: ${cause.message || String(Reflect.get(cause, 'code'))}`, { cause: error });
}

async function firstBytes({ body }: Response, maxBytes: number): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of body ?? []) {
    chunks.push(chunk);
    length += chunk.byteLength;
    if (length >= maxBytes) break;
  }
  return new Uint8Array(Buffer.concat(chunks)).subarray(0, maxBytes);
}
