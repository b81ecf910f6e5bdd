import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { Readable } from 'node:stream';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import type { ClaimTicket } from '@trunkline/bus';
import { silentLogger, utf8 } from '@trunkline/kernel';
import { S3Server, freePort } from '@trunkline/test-support';
import { type StoredClaims, claimCheck } from './claim-check.js';
import type { PayloadStore } from './payload-store.js';
import { s3 } from './s3.js';

const credentials = { accessKeyId: 'ada', secretAccessKey: 'secret' };
const payload = utf8('a scanned page');

let server: S3Server;
let store: PayloadStore;
let claims: StoredClaims;
let ticket: ClaimTicket;
let errors: unknown[];

beforeEach(async () => {
  server = new S3Server({ port: await freePort(), bucket: 'payloads', ...credentials });
  await server.start();
  store = s3({ endpoint: server.endpoint, bucket: 'payloads', credentials, prefix: 'claims/' });
  errors = [];
  // Without a background listing, every request that the server sees is the test's.
  const withoutListing: PayloadStore = {
    put: (...given) => store.put(...given),
    get: (...given) => store.get(...given),
    delete: (key) => store.delete(key),
    list: async () => [],
  };
  const logger = { ...silentLogger, error: (_: string, fields = {}) => void errors.push(fields) };
  claims = claimCheck({ store: withoutListing, logger });
  ticket = await claims.put(payload);
});
afterEach(() => server.close());

it.each(['before the response', 'in the body'] as const)('retries after a connection reset %s', async (when) => {
  const withResets = <T>(request: () => Promise<T>): Promise<T> => {
    server.resets.push(when, when);
    return request();
  };
  const second = await withResets(() => claims.put(payload));
  expect(await withResets(() => claims.get(second))).toEqual(payload);
  await withResets(() => store.delete(second.key));
  expect(await withResets(() => store.list(10))).toEqual([ticket.key]);
});

it.each([0, 14, 1_048_576, 2_500_001])('uploads %i bytes to a bucket with Object Lock', async (bytes) => {
  server.isLocked = true;
  const content = randomBytes(bytes);
  const stored = await claims.get(await claims.put(content));
  expect(content.equals(stored)).toBe(true);
});

it('retries for longer than three attempts', async () => {
  server.resets.push(...Array.from({ length: 4 }, () => 'before the response' as const));
  expect(await claims.get(ticket)).toEqual(payload);
});

it('gives up before its timeout and names the network error', async () => {
  server.resets.push(...Array.from({ length: 100 }, () => 'before the response' as const));
  const impatient = s3({ endpoint: server.endpoint, bucket: 'payloads', credentials, timeoutMs: 4_000 });
  await expect(impatient.get(ticket.key, 100)).rejects.toThrow(/ECONNRESET|other side closed/);
});

it('stops waiting for credentials at the timeout, or when it is aborted', async () => {
  const options = { endpoint: server.endpoint, bucket: 'payloads', credentials: () => new Promise<never>(() => {}) };
  await expect(s3({ ...options, timeoutMs: 50 }).list(1)).rejects.toThrow('no credentials within 50 ms');

  const stop = new AbortController();
  const listing = s3(options).list(1, undefined, stop.signal);
  stop.abort(new Error('interrupted'));
  await expect(listing).rejects.toThrow('interrupted');
}, 5_000);

it('lists past empty pages, up to the limit', async () => {
  server.objects.clear();
  const keys = Array.from({ length: 1_500 }, (_, at) => `kept-${1_000 + at}`);
  for (const key of keys) {
    server.deleteMarkers.add(`claims/deleted-${key}`);
    server.objects.set(`claims/${key}`, Buffer.of(1));
  }
  expect(await store.list(1_000_000)).toEqual(keys);
  expect(await store.list(1_200, keys[9])).toEqual(keys.slice(10, 1_210));
});

it('lists a key with characters that XML escapes', async () => {
  server.objects.set('claims/~R&D <1>', Buffer.of(1));
  expect(await store.list(10)).toEqual([ticket.key, '~R&D <1>']);
});

it.each(['./claims/', 'other/../claims/'])('lists the objects that it reads under the prefix %s', async (prefix) => {
  const dotted = s3({ endpoint: server.endpoint, bucket: 'payloads', credentials, prefix });
  expect(await dotted.get(ticket.key, 100)).toEqual(payload);
  expect(await dotted.list(10)).toEqual([ticket.key]);
});

it('rejects a prefix that leaves the bucket', () => {
  const options = { endpoint: server.endpoint, bucket: 'payloads', credentials, prefix: '../other/' };
  expect(() => s3(options)).toThrow('prefix must stay inside the bucket');
});

it('names the permission that a request lacks', async () => {
  server.denied.add('PutObject').add('GetObject').add('DeleteObject');
  await expect(claims.put(payload)).rejects.toThrow('grant s3:PutObject on payloads/claims/*');
  await expect(claims.get(ticket)).rejects.toThrow(/STORE_UNAVAILABLE.*grant s3:GetObject on payloads\/claims\/\*$/);
  await expect(store.delete(ticket.key)).rejects.toThrow('grant s3:DeleteObject on payloads/claims/*');
  server.denied.add('ListBucket');
  await expect(store.list(1)).rejects.toThrow('grant s3:ListBucket on payloads');
});

it('names s3:ListBucket when a missing key is hidden behind a 403', async () => {
  server.denied.add('ListBucket');
  expect(await claims.get(ticket)).toEqual(payload);
  server.objects.clear();
  await expect(claims.get(ticket)).rejects.toThrow(/STORE_UNAVAILABLE.*grant s3:ListBucket.*missing key/);
});

it('reports a lost payload when listing is allowed for the prefix only', async () => {
  server.denied.add('unscoped ListBucket');
  server.objects.clear();
  await expect(claims.get(ticket)).rejects.toThrow('[PAYLOAD_LOST]');
});

it('logs a failing store once per outage', async () => {
  for (const count of [1, 2]) {
    server.denied.add('GetObject');
    for (let attempt = 0; attempt < 2; attempt++) await expect(claims.get(ticket)).rejects.toThrow('403');
    expect(errors).toHaveLength(count);
    server.denied.clear();
    await claims.get(ticket);
  }
  expect(errors[0]).toEqual({ error: expect.stringContaining('s3:GetObject') });
});

it('ends the request of a cleanup when its worker closes', async () => {
  const port = await freePort();
  const silent = createServer().listen(port, '127.0.0.1');
  const closing = new AbortController();
  const hanging = claimCheck({ store: s3({ endpoint: `http://127.0.0.1:${port}`, bucket: 'payloads', credentials }) });
  const cleanup = hanging.cleanUpQueue({ name: 'print', signal: closing.signal, keysInUse: () => Readable.from([]) });
  await once(silent, 'request');
  closing.abort();
  await expect(cleanup).rejects.toThrow('This operation was aborted');
  silent.close();
  silent.closeAllConnections();
});
