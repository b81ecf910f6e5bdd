import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { bytesEqual } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';
import { S3Server, freePort } from '@trunkline/test-support';
import { claimCheck } from './claim-check.js';
import { folder } from './folder.js';
import type { PayloadStore } from './payload-store.js';
import { s3 } from './s3.js';

const path = mkdtempSync(join(tmpdir(), 'trunkline-claims-'));
const credentials = { accessKeyId: 'ada', secretAccessKey: 'of the lake' };
let server: S3Server;
beforeAll(async () => {
  server = new S3Server({ port: await freePort(), bucket: 'payloads', ...credentials });
  await server.start();
});
afterAll(async () => {
  await server.close();
  rmSync(path, { recursive: true, force: true });
});

const bucket = (): PayloadStore =>
  s3({ endpoint: server.endpoint, bucket: 'payloads', credentials, prefix: 'claims/', timeoutMs: 5_000 });
const payload = new Uint8Array(300_000).map((_, index) => index % 251);

describe.each<[name: string, make: () => PayloadStore]>([
  ['a folder', () => folder(join(path, 'payloads'))],
  ['a bucket', bucket],
])('%s', (_, createStore) => {
  it('returns the payload that was stored', async () => {
    const claims = claimCheck({ store: createStore() });
    const ticket = await claims.put(payload);
    expect(ticket).toMatchObject({ bytes: 300_000, sha256: expect.stringMatching(/^[0-9a-f]{64}$/) });
    expect(bytesEqual(await claims.get(ticket), payload)).toBe(true);
    expect(await claims.get(await claims.put(new Uint8Array()))).toHaveLength(0);
  });

  it('removes the results of one tenant in one queue, and no other payload', async () => {
    const [claims, resultOf] = [claimCheck({ store: createStore() }), { queue: 'scans', tenant: 'ada' }];
    const others = [{ resultOf: { ...resultOf, tenant: 'adam' } }, { resultOf: { ...resultOf, queue: 'faxes' } }, {}];
    const own = await Promise.all([1, 2].map(() => claims.put(payload, { resultOf })));
    const kept = await Promise.all([...others, { queue: 'scans' }].map((owner) => claims.put(payload, owner)));
    expect([await claims.removeResults(resultOf), await claims.removeResults(resultOf)]).toEqual([2, 0]);
    for (const ticket of own) await expect(claims.get(ticket)).rejects.toMatchObject({ code: 'PAYLOAD_REMOVED' });
    for (const ticket of kept) expect(bytesEqual(await claims.get(ticket), payload)).toBe(true);
  });

  it('distinguishes a missing payload from a damaged one', async () => {
    const store = createStore();
    const claims = claimCheck({ store });
    const ticket = await claims.put(payload);
    for (const damaged of [payload.toReversed(), payload.subarray(1), new Uint8Array([...payload, 1])]) {
      await store.delete(ticket.key);
      const other = await claims.put(damaged);
      const moved = await store.get(other.key, Infinity);
      await store.put(ticket.key, moved!, other.sha256);
      await expect(claims.get(ticket)).rejects.toThrow(`[PAYLOAD_LOST] payload ${ticket.key} is damaged`);
    }
    await store.delete(ticket.key);
    await expect(claims.get(ticket)).rejects.toThrow(`[PAYLOAD_LOST] payload ${ticket.key} is not in the store`);
  });

  it('removes what has expired, and nothing else', async () => {
    let hours = 0;
    const clock = { ...nodeClock, nowMs: () => nodeClock.nowMs() + hours * 3_600_000 };
    const store = createStore();
    // `put` starts a cleanup in the background. The senders keep the real time, so that only `claims` sees the expiry.
    const long = await claimCheck({ store }).put(payload);
    const short = await claimCheck({ store, retentionMs: 3_600_000 }).put(payload);
    const claims = claimCheck({ store, clock });
    expect(await claims.removeExpired()).toBe(0);
    hours = 2;
    expect(await claims.removeExpired()).toBe(1);
    await expect(claims.get(short)).rejects.toThrow('[PAYLOAD_LOST]');
    expect(bytesEqual(await claims.get(long), payload)).toBe(true);
  });

  it('keeps only a tombstone of a payload that was removed early', async () => {
    const store = createStore();
    const claims = claimCheck({ store });
    for (const bytes of [payload, new Uint8Array([1, 2])]) {
      const ticket = await claims.put(bytes);
      await Promise.all([claims.remove(ticket), claims.remove(ticket)]);
      await expect(claims.get(ticket)).rejects.toThrow(`[PAYLOAD_REMOVED] payload ${ticket.key} was removed`);
      expect(await store.get(ticket.key, Infinity)).toHaveLength('removed'.length);
    }
  });
});

it('leaves no temporary file in a folder, and removes those that a crash left', async () => {
  const directory = join(path, 'half');
  const { key } = await claimCheck({ store: folder(directory) }).put(payload);
  expect(readdirSync(directory)).toEqual([key]);
  const nowMs = nodeClock.nowMs() + 7_200_000;
  writeFileSync(join(directory, `${nowMs}-abcdefghijklmnopqrstuv.new`), 'half');
  const later = claimCheck({ store: folder(directory), clock: { ...nodeClock, nowMs: () => nowMs } });
  expect(await later.removeExpired()).toBe(1);
  expect(readdirSync(directory)).toEqual([key]);
});

it('reads no file outside the store, whatever a ticket contains', async () => {
  writeFileSync(join(path, 'secret'), 'x');
  const claims = claimCheck({ store: folder(join(path, 'payloads')), maxPayloadBytes: 1_000, thresholdBytes: 10 });
  const ticket = { key: '../secret', bytes: 1, sha256: 'f'.repeat(64) };
  await expect(claims.get(ticket)).rejects.toThrow(
    '[DECODE_FAILED] the ticket is invalid or exceeds maxPayloadBytes (1000): "../secret"',
  );
  const large = { ...ticket, key: '1000000000000-abcdefghijklmnopqrstuv', bytes: 1_001 };
  await expect(claims.get(large)).rejects.toThrow('(1000): "1000000000000-abcdefghijklmnopqrstuv" of 1001 bytes');
  await expect(claims.put(payload)).rejects.toThrow(
    '[MESSAGE_TOO_LARGE] the payload has 300000 bytes, over the limit of 1000',
  );
});

it('reports an unavailable store as an outage, not as a lost payload', async () => {
  const ticket = await claimCheck({ store: bucket() }).put(payload);
  const unmounted = claimCheck({ store: folder(join(path, 'not mounted')) });
  await expect(unmounted.get(ticket)).rejects.toThrow('[STORE_UNAVAILABLE]');
  const options = { endpoint: server.endpoint, credentials };
  const other = claimCheck({ store: s3({ ...options, bucket: 'others' }) });
  await expect(other.get(ticket)).rejects.toThrow('cannot be fetched: S3 responded with 404 NoSuchBucket no');
  const wrong = { ...credentials, secretAccessKey: 'of the sea' };
  const unauthorized = claimCheck({ store: s3({ ...options, bucket: 'payloads', credentials: async () => wrong }) });
  await expect(unauthorized.put(payload)).rejects.toThrow('[STORE_UNAVAILABLE]');
  await expect(unauthorized.get(ticket)).rejects.toThrow('S3 responded with 403 SignatureDoesNotMatch no');
  server.outage = 503;
  await expect(claimCheck({ store: bucket() }).get(ticket)).rejects.toThrow('S3 responded with 503 SlowDown no');
  server.outage = undefined;
});

it('rejects invalid options', () => {
  const store = folder(path);
  expect(() => claimCheck({ store, retentionMs: 0 })).toThrow(
    '[MISUSE] claimCheck: retentionMs must be an integer from 1',
  );
  expect(() => s3({ endpoint: 'minio:9000', bucket: 'payloads', credentials })).toThrow(
    '[MISUSE] s3: endpoint must be',
  );
});

it('finds no result in a folder that has never had a payload', async () => {
  const claims = claimCheck({ store: folder(join(path, 'unused')) });
  expect(await claims.removeResults({ queue: 'scans', tenant: 'ada' })).toBe(0);
});
