import { fileURLToPath } from 'node:url';
import { beforeEach, expect, it } from '@jest/globals';
import { utf8 } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';
import { type StoredClaims, claimCheck } from './claim-check.js';
import { folder } from './folder.js';
import { QueueKeys } from './keys.js';
import type { PayloadStore } from './payload-store.js';

const DAY_MS = 86_400_000;
const START_MS = Date.UTC(2030, 0, 1);
const SCAN_KEY = new QueueKeys('print').scan;

let objects: Map<string, Uint8Array>;
let day: number;
let scans: number;
let claims: StoredClaims;

const store: PayloadStore = {
  put: async (key, payload) => void objects.set(key, payload),
  get: async (key) => objects.get(key),
  delete: async (key) => void objects.delete(key),
  list: async (limit, after = '') =>
    [...objects.keys()]
      .filter((key) => key > after)
      .toSorted()
      .slice(0, limit),
};

const claimsOn = (used: PayloadStore): StoredClaims =>
  claimCheck({ store: used, clock: { ...nodeClock, nowMs: () => START_MS + day * DAY_MS } });

beforeEach(() => {
  [objects, day, scans] = [new Map(), 0, 0];
  claims = claimsOn(store);
});

const put = async (queue = 'print'): Promise<string> => (await claims.put(utf8('page'), { queue })).key;
/** A set, because concurrent puts reach the store in the order in which the thread pool finishes their checksums. */
const payloads = (): Set<string> => new Set([...objects.keys()].filter((key) => key !== SCAN_KEY));

function cleanUpOn(atDay: number, ...inUse: readonly (string | Error)[]): Promise<number> {
  day = atDay;
  async function* keysInUse(): AsyncGenerator<string> {
    scans += 1;
    for (const each of inUse) yield each instanceof Error ? Promise.reject(each) : each;
  }
  return claims.cleanUpQueue({ name: 'print', signal: new AbortController().signal, keysInUse });
}

it('removes a payload after two scans have found it expired and unused', async () => {
  const [used, unused] = [await put(), await put()];
  await cleanUpOn(13.9);
  expect(scans).toBe(0);
  await cleanUpOn(14, used);
  expect(payloads()).toEqual(new Set([used, unused]));
  await cleanUpOn(15, used);
  expect(payloads()).toEqual(new Set([used]));
});

it('keeps a payload that only one scan in a row has missed', async () => {
  const key = await put();
  for (const atDay of [20, 22, 24]) {
    await cleanUpOn(atDay);
    await cleanUpOn(atDay + 1, key);
  }
  await cleanUpOn(26);
  expect(payloads()).toEqual(new Set([key]));
  await cleanUpOn(27);
  expect(payloads()).toEqual(new Set());
});

it('needs two scans also for a payload that expired after the previous one', async () => {
  await put();
  day = 0.5;
  const later = await put();
  await cleanUpOn(14);
  await cleanUpOn(15);
  expect(payloads()).toEqual(new Set([later]));
});

it('scans once a day for all workers, which return when the next scan is due', async () => {
  await put();
  const delaysInDays = [await cleanUpOn(14), await cleanUpOn(14.75)].map((delayMs) => delayMs / DAY_MS - 0.05);
  expect(delaysInDays).toEqual([expect.closeTo(1, 0.9), expect.closeTo(0.25, 0.9)]);
  expect({ scans, payloads: payloads().size }).toEqual({ scans: 1, payloads: 1 });
});

it('leaves a scan to the worker that has started it, for an hour', async () => {
  await put();
  await expect(cleanUpOn(14, new Error('stopped'))).rejects.toThrow('stopped');
  await cleanUpOn(14 + 0.9 / 24);
  expect(scans).toBe(1);
  await cleanUpOn(14 + 1.1 / 24);
  expect(scans).toBe(2);
});

it('leaves the payloads of other queues and of events alone', async () => {
  const others = [...(await Promise.all(['a', 'b', 'print.high'].map(put))), (await claims.put(utf8('event'))).key];
  await put();
  await cleanUpOn(14);
  await cleanUpOn(15);
  expect(payloads()).toEqual(new Set(others));
});

it('removes nothing after a scan that failed', async () => {
  const key = await put();
  await cleanUpOn(14);
  await expect(cleanUpOn(15, new Error('the broker is unreachable'))).rejects.toThrow('the broker is unreachable');
  expect(payloads()).toEqual(new Set([key]));
});

it.each([
  ['empty', ''],
  ['truncated', `{"atMs":${START_MS + 14 * DAY_MS},"used":["9`],
  ['null', 'null'],
  ['without its keys', `{"atMs":${START_MS + 14 * DAY_MS}}`],
  ['from the future', `{"atMs":${START_MS + 999 * DAY_MS},"used":[]}`],
])('starts again if the stored scan is %s', async (_, text) => {
  const key = await put();
  objects.set(SCAN_KEY, utf8(text));
  await cleanUpOn(15);
  expect(payloads()).toEqual(new Set([key]));
  await cleanUpOn(16);
  expect(payloads()).toEqual(new Set());
});

it('removes several pages of payloads', async () => {
  const keys = await Promise.all(Array.from({ length: 2_500 }, () => put()));
  const events = await Promise.all(keys.map(async () => (await claims.put(utf8('event'))).key));
  const waiting = keys.toSorted().slice(0, 1_200);
  await cleanUpOn(14, ...waiting);
  await cleanUpOn(15, ...waiting);
  expect(payloads()).toEqual(new Set([...waiting, ...events]));
});

it('reports a store that ignores after', async () => {
  claims = claimsOn({ ...store, list: (limit) => store.list(limit) });
  await Promise.all([put(), claims.put(utf8('event'))]);
  await expect(cleanUpOn(14)).rejects.toThrow('must implement the argument `after`');
});

it('removes the temporary file of a sender that crashed', async () => {
  const key = await put();
  objects.set(`${key}.Zm9vYmFyZm9vYmFyZm9vYm.new`, utf8('pa'));
  await cleanUpOn(14, key);
  await cleanUpOn(15, key);
  expect(payloads()).toEqual(new Set([key]));
});

it('has nothing to do in a folder that no sender has created yet', async () => {
  claims = claimsOn(folder(fileURLToPath(new URL('missing', import.meta.url))));
  expect(await cleanUpOn(0)).toBeGreaterThanOrEqual(DAY_MS);
});
