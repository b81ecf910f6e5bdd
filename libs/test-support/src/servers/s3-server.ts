import { createHash, createHmac } from 'node:crypto';
import { type IncomingMessage, type Server, type ServerResponse, createServer } from 'node:http';
import { buffer } from 'node:stream/consumers';

/** The server's port, bucket and credentials. */
export interface S3ServerOptions {
  readonly port: number;
  readonly bucket: string;
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
}

const MAX_SKEW_MS = 900_000;

/**
 * An in-memory bucket with the subset of S3 that large payloads need. It accepts only requests with a valid Signature
 * Version 4 for the received body, signed within the last 15 minutes.
 */
export class S3Server {
  readonly objects = new Map<string, Buffer>();
  /** While set, every request gets this HTTP status. */
  outage: number | undefined;
  /** The next requests end with a connection reset, one for each entry. */
  readonly resets: ('before the response' | 'in the body')[] = [];
  /** Actions that the policy denies. `unscoped ListBucket` allows listing only with a prefix. */
  readonly denied = new Set<'GetObject' | 'PutObject' | 'DeleteObject' | 'ListBucket' | 'unscoped ListBucket'>();
  /** Keys that count toward a page of a listing without appearing in it, as in a versioned bucket. */
  readonly deleteMarkers = new Set<string>();
  /** Like a bucket with Object Lock and a default retention, the server then rejects an upload without `Content-MD5`. */
  isLocked = false;
  readonly #server: Server;

  constructor(private readonly options: S3ServerOptions) {
    this.#server = createServer((request, response) => {
      this.#respond(request, response).catch((reason: unknown) => response.destroy(reason as Error));
    });
  }

  get endpoint(): string {
    return `http://127.0.0.1:${this.options.port}`;
  }

  async start(): Promise<void> {
    await new Promise<void>((resolve, reject) => {
      this.#server.once('error', reject).listen(this.options.port, '127.0.0.1', resolve);
    });
  }

  async close(): Promise<void> {
    this.#server.closeAllConnections();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  async #respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const body = await buffer(request);
    const url = new URL(request.url ?? '/', this.endpoint);
    const fail = (status: number, code: string): void => {
      response.writeHead(status).end(`<?xml version="1.0"?><Error><Code>${code}</Code><Message>no</Message></Error>`);
    };
    const reset = this.resets.shift();
    if (reset === 'before the response') return void request.socket.resetAndDestroy();
    if (reset === 'in the body') {
      return void response.writeHead(200, { 'content-length': 100 }).write('part', () => request.socket.destroy());
    }
    if (this.outage !== undefined) return fail(this.outage, 'SlowDown');
    const fault = this.#fault(request, url, body);
    if (fault !== undefined) return fail(403, fault);
    const [, bucket, ...rest] = url.pathname.split('/');
    const key = rest.join('/');
    if (bucket !== this.options.bucket) return fail(404, 'NoSuchBucket');
    if (this.#isDenied(request.method, key)) return fail(403, 'AccessDenied');
    switch (request.method) {
      case 'PUT': {
        const md5 = request.headers['content-md5'];
        if (md5 === undefined && this.isLocked) return fail(400, 'InvalidRequest');
        if (md5 !== undefined && md5 !== createHash('md5').update(body).digest('base64')) return fail(400, 'BadDigest');
        this.objects.set(key, body);
        return void response.end();
      }
      case 'DELETE':
        this.objects.delete(key);
        return void response.writeHead(204).end();
      default: {
        if (key === '') return void response.end(this.#listed(url.searchParams));
        const found = this.objects.get(key);
        return found === undefined ? fail(404, 'NoSuchKey') : void response.end(found);
      }
    }
  }

  #isDenied(method: string | undefined, key: string): boolean {
    const { denied } = this;
    if (method !== 'GET') return denied.has(method === 'PUT' ? 'PutObject' : 'DeleteObject');
    if (key === '') return denied.has('ListBucket');
    // S3 does not reveal that a key is missing to a caller that may not list the bucket.
    const mayList = !denied.has('ListBucket') && !denied.has('unscoped ListBucket');
    return denied.has('GetObject') || (!mayList && !this.objects.has(key));
  }

  #listed(query: URLSearchParams): string {
    const token = query.get('continuation-token');
    const after = token === null ? (query.get('start-after') ?? '') : Buffer.from(token, 'base64').toString();
    const keys = [...this.objects.keys(), ...this.deleteMarkers]
      .filter((key) => key.startsWith(query.get('prefix') ?? '') && key > after)
      .toSorted();
    const page = keys.slice(0, Math.min(1_000, Number(query.get('max-keys') ?? 1_000)));
    const elements = page
      .filter((key) => this.objects.has(key))
      .map((key) => `<Contents><Key>${key.replaceAll('&', '&amp;').replaceAll('<', '&lt;')}</Key></Contents>`);
    if (page.length < keys.length) {
      const next = Buffer.from(page.at(-1) ?? after).toString('base64');
      elements.push(`<IsTruncated>true</IsTruncated><NextContinuationToken>${next}</NextContinuationToken>`);
    }
    return `<ListBucketResult>${elements.join('')}</ListBucketResult>`;
  }

  /** The S3 error code for an invalid signature, or undefined if the signature is valid. */
  #fault({ method, headers }: IncomingMessage, url: URL, body: Buffer): string | undefined {
    const { accessKeyId, secretAccessKey } = this.options;
    const form =
      /^AWS4-HMAC-SHA256 Credential=([^/]+)\/(\d{8}\/[^/]+\/s3\/aws4_request), SignedHeaders=([^,]+), Signature=(\w{64})$/;
    const [, id, scope = '', names = '', signature] = form.exec(headers.authorization ?? '') ?? [];
    const atTime = String(headers['x-amz-date']);
    const bodyHash = String(headers['x-amz-content-sha256']);
    if (id !== accessKeyId) return 'InvalidAccessKeyId';
    if (!(Math.abs(Date.now() - timeOf(atTime)) < MAX_SKEW_MS)) return 'RequestTimeTooSkewed';
    if (body.length > 0 && bodyHash !== sha256(body)) return 'XAmzContentSHA256Mismatch';
    const signed = names.split(';');
    if (!signed.includes('host') || !signed.includes('x-amz-date')) return 'AccessDenied';
    const query = [...url.searchParams].map((pair) => pair.map(encodeURIComponent).join('=')).toSorted();
    const lines = signed.map((name) => `${name}:${String(headers[name]).trim()}\n`).join('');
    const canonical = [method, url.pathname, query.join('&'), lines, names, bodyHash].join('\n');
    const key = scope.split('/').reduce<string | Buffer>((from, part) => hmac(from, part), `AWS4${secretAccessKey}`);
    const expected = hmac(key, ['AWS4-HMAC-SHA256', atTime, scope, sha256(canonical)].join('\n')).toString('hex');
    return signature === expected ? undefined : 'SignatureDoesNotMatch';
  }
}

/** `20261218T050000Z` as milliseconds since 1970. */
function timeOf(text: string): number {
  return Date.parse(text.replace(/^(\d{4})(\d\d)(\d\dT\d\d)(\d\d)(\d\dZ)$/, '$1-$2-$3:$4:$5'));
}

function sha256(of: string | Buffer): string {
  return createHash('sha256').update(of).digest('hex');
}

function hmac(key: string | Buffer, text: string): Buffer {
  return createHmac('sha256', key).update(text).digest();
}
