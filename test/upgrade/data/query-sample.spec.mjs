// The query sample of each release writes queries into its embedded broker, and the current one serves them.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, it } from '@jest/globals';
import { FIRST_RELEASE, SECOND_RELEASE, SourceTree, whyUnavailable } from '../release.mjs';
import { waitFor } from '../wait.mjs';
import { runSample } from '../sample-process.mjs';

const ENDLESS = 'SELECT sum(hash(a.range + b.range)) FROM range(10000000) a, range(10000000) b';
const cleanups = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

async function startSample(tree, dataDir) {
  const settings = { QUERY_PORT: '0', QUERY_ROWS: '100', QUERY_DATA_DIR: dataDir };
  const { origin, kill, output } = await runSample(tree, 'query', settings, cleanups);
  const url = `${origin}/queries`;
  const get = async (id) => (await fetch(`${url}/${id}`)).json();
  const headers = { 'content-type': 'application/json' };
  return {
    kill,
    get,
    list: async () => (await fetch(url)).json(),
    rows: async (id) => (await fetch(`${url}/${id}/rows`)).text(),
    cancel: async (id) => (await fetch(`${url}/${id}`, { method: 'DELETE' })).status,
    add: async (sql) =>
      (await (await fetch(url, { method: 'POST', headers, body: JSON.stringify({ sql }) })).json()).id,
    reaches: (id, step) =>
      waitFor(
        () => `query ${id} to be ${step}: ${output()}`,
        async () => (await get(id)).step === step,
      ),
  };
}

const test = whyUnavailable(FIRST_RELEASE) === undefined ? it : it.skip;

test.each([FIRST_RELEASE, SECOND_RELEASE])('the queries of %s resolve after an upgrade', async (release) => {
  const dataDir = mkdtempSync(join(tmpdir(), 'trunkline-query-upgrade-'));
  cleanups.push(() => rmSync(dataDir, { recursive: true, force: true }));
  const earlier = await startSample(SourceTree.released(release), dataDir);
  const ids = {};
  // Its rows differ in each run, so they must be read from the log.
  ids.done = await earlier.add('SELECT random() AS value FROM orders');
  ids.failed = await earlier.add('SELECT missing FROM orders');
  ids.running = await earlier.add(ENDLESS);
  ids.cancelled = await earlier.add(ENDLESS);
  ids.queued = await earlier.add('SELECT 42 AS answer');
  await earlier.reaches(ids.running, 'RUNNING');
  await earlier.cancel(ids.cancelled);
  await earlier.reaches(ids.cancelled, 'CANCELLED');
  const finished = (sample) => Promise.all([ids.done, ids.failed, ids.cancelled].map((id) => sample.get(id)));
  const [states, rows] = [await finished(earlier), await earlier.rows(ids.done)];
  expect(states.map(({ step }) => step)).toEqual(['DONE', 'FAILED', 'CANCELLED']);
  expect(rows.trim().split('\n')).toHaveLength(101);
  await earlier.kill();

  const current = await startSample(SourceTree.current(), dataDir);
  expect(await finished(current)).toEqual(states);
  expect(await current.rows(ids.done)).toBe(rows);
  expect(await current.get(ids.queued)).toMatchObject({ id: ids.queued, sql: 'SELECT 42 AS answer' });
  expect(await current.cancel(ids.running)).toBe(202);
  await current.reaches(ids.running, 'CANCELLED');
  await current.reaches(ids.queued, 'DONE');
  expect(await current.rows(ids.queued)).toContain('42');
  const listed = (await current.list()).map(({ id }) => id);
  expect(listed).toHaveLength(5);
  expect(new Set(listed)).toEqual(new Set(Object.values(ids)));
  expect(await finished(current)).toEqual(states);
});
