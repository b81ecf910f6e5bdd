import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { itUnless, startPostgres, startRedis } from '@trunkline/test-support';
import { TRANSACTIONS_WORK } from '../new-features.mjs';
import { SourceTree } from '../release.mjs';
import { whyNoPostgres, whyNoRedis } from '../requirements.mjs';
import { runProgram } from './program.mjs';
import { unpackFixture } from './unpack.mjs';

const HERE = fileURLToPath(new URL('.', import.meta.url));
const MINUTE_MS = 60_000;

const FIRST = { text: 'Grüße 🚚', key: 'a', attempt: 1, tenant: 'north' };
const CLAIMED = { id: 'claimed', text: 'large '.repeat(2_000), attempt: 1 };
const WAITING_JOBS = [
  { ...CLAIMED, key: null },
  { id: 'urgent', key: null, attempt: 1 },
  { id: 'waiting-1', ...FIRST },
  { id: 'waiting-2', key: 'a', attempt: 1 },
];
const DUE_JOBS = [
  { id: 'delayed', key: 'd', attempt: 1, tenant: 'south' },
  { id: 'retrying', key: 'retrying', attempt: 2 },
];
const UNREAD_ORDERS = [6, 7, 8, 9, 10, 11].map((id) => ({ id, key: `customer-${id % 6}` }));
const deadLetter = (id, fields) => {
  const error = expect.stringContaining('unknown address');
  return { id, channel: 'jobs', attempts: 1, redrives: 0, isRedriven: false, error, ...fields };
};
const DEAD_LETTERS = [
  deadLetter('dead-redriven', { isRedriven: true }),
  deadLetter('dead-redriven', { redrives: 1 }),
  deadLetter('dead'),
];
const EXHAUSTED = deadLetter('retrying', { attempts: 2, error: expect.stringContaining('still unavailable') });
const RETAINED = {
  status: 'up',
  prices: { anvil: 12, chain: 7 },
  archive: Array.from({ length: 300 }, (_, id) => [id, id, true]),
};

const byId = (items) => items.toSorted((a, b) => String(a.id).localeCompare(String(b.id), 'en', { numeric: true }));

const scratch = mkdtempSync(join(tmpdir(), 'trunkline-fixtures-'));
const current = SourceTree.current();
let reader;
let featureReader;
beforeAll(async () => {
  reader = await current.bundle(join(HERE, 'reader.mjs'));
  featureReader = await current.bundle(join(HERE, 'feature-reader.mjs'));
});
afterAll(() => {
  current.close();
  rmSync(scratch, { recursive: true, force: true });
});

describe('data in format v1', () => {
  function unpack(store) {
    const fixture = unpackFixture('v1', store, scratch);
    return { ...fixture, read: (input) => runProgram(reader, { store, ...input }, fixture.directory) };
  }

  /** Compares every handler call with the expected ones, so finished work that runs again is a failure too. */
  async function expectRun(fixture, input, expected) {
    const counts = Object.fromEntries(['jobs', 'orders', 'ticks'].map((name) => [name, expected[name].length]));
    const { overview, ...found } = await fixture.read({ ...input, expected: counts });
    expect({ ...found, jobs: byId(found.jobs), orders: byId(found.orders) }).toEqual({ ...RETAINED, ...expected });
    return overview;
  }

  // The reader's clock is set relative to the time of writing, so retention and offset expiry never see today's date.
  it.each(['single-node', 'cluster'])(
    'opens a %s directory, adds the new features and runs each unfinished message on time',
    async (store) => {
      const fixture = unpack(store);
      const { writtenAtMs, tickTimes } = fixture;
      await expectRun(
        fixture,
        { nowMs: writtenAtMs + 10 * MINUTE_MS },
        { jobs: WAITING_JOBS, orders: UNREAD_ORDERS, ticks: [], deadLetters: DEAD_LETTERS },
      );
      // The prices are now overdue for compaction. The next run shows that nothing else was lost.
      const input = { store, nowMs: writtenAtMs + 90 * MINUTE_MS };
      const replicas = store === 'cluster' ? 3 : 1;
      expect(await runProgram(featureReader, input, fixture.directory)).toEqual({
        transactions: TRANSACTIONS_WORK,
        prices: ['anvil=12', 'bolt=null', 'chain=7'].flatMap((entry) => Array(replicas).fill(entry)),
      });
      await expectRun(
        fixture,
        { nowMs: writtenAtMs + 180 * MINUTE_MS, tickTimes },
        { jobs: DUE_JOBS, orders: [], ticks: [tickTimes[1]], deadLetters: [...DEAD_LETTERS, EXHAUSTED] },
      );
    },
  );

  itUnless(whyNoRedis, 'opens a Redis dump and runs each unfinished message', async () => {
    const fixture = unpack('redis');
    const { directory, dueAtMs, tickTimes } = fixture;
    const server = await startRedis('--appendonly', 'no', '--dir', directory);
    try {
      const jobs = byId([...WAITING_JOBS, ...DUE_JOBS]);
      const overview = await expectRun(
        fixture,
        { url: server.url, tickTimes },
        { jobs, orders: UNREAD_ORDERS, ticks: [tickTimes[1]], deadLetters: [...DEAD_LETTERS, EXHAUSTED] },
      );
      expect(overview.find(({ channel }) => channel === 'jobs')).toMatchObject({ delayed: 1, nextMs: dueAtMs });
    } finally {
      await server.close();
    }
  });

  itUnless(whyNoPostgres, 'relays a PostgreSQL outbox in order, and the inbox rejects handled messages', async () => {
    const fixture = unpack('postgres');
    const server = await startPostgres();
    try {
      const found = await fixture.read({ url: server.url, nowMs: fixture.dueAtMs - 2_000, expected: { jobs: 4 } });
      expect(found.error).toBeUndefined();
      expect(found.jobs.filter(({ key }) => key === 'a')).toEqual([
        { id: 'first', ...FIRST },
        { ...CLAIMED, key: 'a' },
        { id: 'new', key: 'a', attempt: 1 },
      ]);
      expect(found.jobs.filter(({ key }) => key !== 'a')).toEqual([{ id: 'delayed', key: 'd', attempt: 1 }]);
      expect(found.delayedRanAtMs).toBeGreaterThanOrEqual(fixture.dueAtMs);
      expect(found.duplicates).toEqual(['duplicate', 'long-duplicate']);
      expect(found.prices).toEqual({ anvil: 10, bolt: null });
    } finally {
      await server.close();
    }
  });
});
