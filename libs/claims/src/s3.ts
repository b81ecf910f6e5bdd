import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { TrunklineError } from '@trunkline/bus';
import { type BackoffPolicy, backoffDelayMs } from '@trunkline/kernel';
import { nodeRandom } from '@trunkline/platform';
import type { AwsClient } from 'aws4fetch';
import { checksumHeader } from './checksum.js';
import type { PayloadStore } from './payload-store.js';
import { parseListing } from './s3-listing.js';
import { type S3Response, isTransient, networkError, readResponse, responseError } from './s3-response.js';

export interface S3Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  /** Required for temporary credentials. */
  readonly sessionToken?: string;
}

/** Options for {@link s3}. */
export interface S3Options {
  /** For example `https://s3.eu-central-1.amazonaws.com` or `http://minio:9000`. Requests use path-style addressing. */
  readonly endpoint: string;
  /** The bucket's name. */
  readonly bucket: string;
  /** The region that requests are signed for. Default: `us-east-1`. */
  readonly region?: string;
  /** Pass a function for credentials that rotate. It is called before each request. */
  readonly credentials: S3Credentials | (() => S3Credentials | Promise<S3Credentials>);
  /** Prepended to every key, such as `claims/`, so that the bucket can hold other objects. Default: none. */
  readonly prefix?: string;
  /** The timeout of one request, including its retries and the transfer of the payload. Default: 30,000. */
  readonly timeoutMs?: number;
}

/** Every request is idempotent, so it is retried after a network error or a transient status. */
const ATTEMPTS_MIN = 3;
/** Retries go on for this part of the timeout. The rest is left for the transfer of the last attempt. */
const RETRY_SHARE = 1 / 4;
const BACKOFF: BackoffPolicy = { initialMs: 100, maxMs: 2_000, jitter: 'equal' };
/** S3 returns no more than this, and some compatible servers reject a larger number. */
const PAGE_KEYS_MAX = 1_000;
const LISTING_BYTES_MAX = 4_194_304;

/**
 * Stores payloads in S3 or an S3-compatible service. Requires the package `aws4fetch`.
 *
 * @throws {TrunklineError} `MISUSE` for an invalid endpoint, bucket or prefix.
 * @example
 * claimCheck({ store: s3({ endpoint: 'https://s3.example.com', bucket: 'payloads', credentials }) });
 */
export function s3(options: S3Options): PayloadStore {
  return new S3Store(options);
}

interface KeyRange {
  readonly prefix: string;
  readonly limit: number;
  readonly after?: string | undefined;
}

class S3Store implements PayloadStore {
  readonly #url: string;
  readonly #prefix: string;
  readonly #timeoutMs: number;
  readonly #signingKeys = new Map<string, ArrayBuffer>();

  constructor(private readonly options: S3Options) {
    const { endpoint, bucket, prefix = '' } = options;
    if (!URL.canParse(endpoint) || !/^https?:/.test(endpoint)) {
      throw new TrunklineError(
        'MISUSE',
        `s3: endpoint must be an HTTP(S) URL such as https://s3.example.com, got "${endpoint}"`,
      );
    }
    if (!/^[A-Za-z0-9._-]{3,255}$/.test(bucket))
      throw new TrunklineError('MISUSE', `s3: "${bucket}" is not a valid bucket name`);
    if (!/^[A-Za-z0-9._/-]{0,200}$/.test(prefix)) {
      throw new TrunklineError(
        'MISUSE',
        `s3: prefix must be at most 200 characters from A-Z a-z 0-9 . _ / -, got "${prefix}"`,
      );
    }
    this.#url = `${endpoint.replace(/\/+$/, '')}/${bucket}`;
    this.#prefix = resolvedPrefix(prefix);
    this.#timeoutMs = options.timeoutMs ?? 30_000;
  }

  async put(key: string, payload: Uint8Array, sha256: string, signal?: AbortSignal): Promise<void> {
    // Node also sends a SharedArrayBuffer, although the type declaration excludes it.
    const body = payload as Uint8Array<ArrayBuffer>;
    const headers = { 'x-amz-content-sha256': sha256, ...(await checksumHeader(payload, sha256)) };
    const response = await this.#request(this.#path(key), { method: 'PUT', body, headers }, signal);
    if (!response.ok) throw responseError(response, `s3:PutObject on ${this.#objects}`);
  }

  async get(key: string, maxBytes: number, signal?: AbortSignal): Promise<Uint8Array | undefined> {
    const response = await this.#request(this.#path(key), { method: 'GET' }, signal, maxBytes);
    if (response.ok) return response.body;
    // A missing bucket is a 404 too, but does not mean that the payload is lost.
    if (response.status === 404 && response.code === 'NoSuchKey') return undefined;
    const permission = `s3:GetObject on ${this.#objects}`;
    if (response.code !== 'AccessDenied') throw responseError(response, permission);
    // S3 responds with 403 to a missing key unless the caller may list the bucket. A listing distinguishes the two
    // cases.
    const why = 'without it, S3 responds with 403 to a missing key';
    const both = `${this.#listPermission} (${why}) and ${permission}`;
    if (!(await this.#list({ prefix: key, limit: 1 }, both, signal)).includes(key)) return undefined;
    throw responseError(response, permission);
  }

  async delete(key: string, signal?: AbortSignal): Promise<void> {
    const response = await this.#request(this.#path(key), { method: 'DELETE' }, signal);
    if (!response.ok) throw responseError(response, `s3:DeleteObject on ${this.#objects}`);
  }

  async list(limit: number, after?: string, signal?: AbortSignal): Promise<readonly string[]> {
    return await this.#list({ prefix: '', limit, after }, this.#listPermission, signal);
  }

  get #objects(): string {
    return `${this.options.bucket}/${this.#prefix}*`;
  }

  get #listPermission(): string {
    return `s3:ListBucket on ${this.options.bucket}`;
  }

  #path(key: string): string {
    return `/${this.#prefix}${key}`;
  }

  async #list({ prefix, limit, after }: KeyRange, permission: string, signal?: AbortSignal): Promise<string[]> {
    const query = new URLSearchParams({ 'list-type': '2', 'encoding-type': 'url', prefix: this.#prefix + prefix });
    if (after !== undefined) query.set('start-after', this.#prefix + after);
    const keys: string[] = [];
    while (keys.length < limit) {
      query.set('max-keys', String(Math.min(PAGE_KEYS_MAX, limit - keys.length)));
      const response = await this.#request(`?${query.toString()}`, { method: 'GET' }, signal, LISTING_BYTES_MAX);
      if (!response.ok) throw responseError(response, permission);
      const { keys: page, continuationToken } = parseListing(response.body);
      for (const key of page) keys.push(key.slice(this.#prefix.length));
      if (continuationToken === undefined) break;
      if (continuationToken === query.get('continuation-token')) throw new Error('S3 repeats a page of its listing');
      query.delete('start-after');
      query.set('continuation-token', continuationToken);
    }
    return keys;
  }

  async #request(path: string, init: RequestInit, signal?: AbortSignal, maxBytes?: number): Promise<S3Response> {
    const { AwsClient: Client } = await aws4fetch();
    signal?.throwIfAborted();
    const timeout = AbortSignal.timeout(this.#timeoutMs);
    const request = signal === undefined ? timeout : AbortSignal.any([timeout, signal]);
    const { region = 'us-east-1' } = this.options;
    const credentials = await this.#credentials(request, signal);
    const client = new Client({ ...credentials, service: 's3', region, retries: 0, cache: this.#signingKeys });
    return this.#withRetries(client, path, init, request, maxBytes);
  }

  /** The body is read inside the retry loop, because a connection can also be reset after the headers. */
  async #withRetries(
    client: AwsClient,
    path: string,
    init: RequestInit,
    signal: AbortSignal,
    maxBytes?: number,
  ): Promise<S3Response> {
    const retryUntilMs = performance.now() + RETRY_SHARE * this.#timeoutMs;
    for (let attempt = 1; ; attempt++) {
      const isLast = attempt >= ATTEMPTS_MIN && performance.now() >= retryUntilMs;
      try {
        const response = await readResponse(await client.fetch(`${this.#url}${path}`, { ...init, signal }), maxBytes);
        if (isLast || !isTransient(response)) return response;
      } catch (reason) {
        if (isLast || signal.aborted) throw networkError(reason);
      }
      // After an abort, the next attempt rejects with its reason.
      await sleep(backoffDelayMs(BACKOFF, attempt, nodeRandom), undefined, { signal }).catch(() => {});
    }
  }

  /** A provider may call a token service, and takes no signal. `request` is aborted by the timeout or by `caller`. */
  async #credentials(request: AbortSignal, caller?: AbortSignal): Promise<S3Credentials> {
    const { credentials } = this.options;
    if (typeof credentials !== 'function') return credentials;
    const aborted = once(request, 'abort').then(() => {
      caller?.throwIfAborted();
      throw new Error(`the credential provider returned no credentials within ${this.#timeoutMs} ms`);
    });
    return await Promise.race([credentials(), aborted]);
  }
}

/** A URL resolves `.` and `..` in an object's path, but not in the query of a listing. Both need the same prefix. */
function resolvedPrefix(prefix: string): string {
  const [bucket, key] = ['/~bucket/', 'key'];
  const { pathname } = new URL(`${bucket}${prefix}${key}`, 'http://localhost');
  if (pathname.startsWith(bucket)) return pathname.slice(bucket.length, -key.length);
  throw new TrunklineError('MISUSE', `s3: prefix must stay inside the bucket, got "${prefix}"`);
}

async function aws4fetch(): Promise<typeof import('aws4fetch')> {
  try {
    return await import('aws4fetch');
  } catch (cause) {
    throw new TrunklineError('MISUSE', 's3 needs the package aws4fetch: npm install aws4fetch', { cause });
  }
}
