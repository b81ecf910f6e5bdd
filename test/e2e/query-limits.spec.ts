import { mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { type TestProcess, freePort, startBrokerProcess, startProcess, until } from '@trunkline/test-support';

const SLOW = 'SELECT sum(hash(i) % 7) FROM range(1000000000000) AS numbers(i)';
/** Occupies a thread like any slow query, but leaves the CPU to the other tests. */
const SLEEPING = 'SELECT sleep_ms(100000)';
const distinct = (rows: number): string =>
  `SELECT count(*) FROM (SELECT DISTINCT i, hash(i) FROM range(${rows}) AS numbers(i))`;

let dataDir: string;
let ended: AbortController;
const processes: TestProcess[] = [];
beforeEach(() => {
  dataDir = mkdtempSync(join(tmpdir(), 'trunkline-query-limits-'));
  ended = new AbortController();
});
afterEach(async () => {
  ended.abort();
  await Promise.all(processes.splice(0).map((each) => each.kill()));
  rmSync(dataDir, { recursive: true, force: true });
});

async function startService(environment: Record<string, string> = {}) {
  const port = await freePort();
  const settings = { QUERY_PORT: String(port), QUERY_DATA_DIR: dataDir, QUERY_ROWS: '10', ...environment };
  const service = await startProcess('apps/query/dist/main.js', [], settings);
  processes.push(service);
  const http = async (path: string, body?: string) => {
    const post = body !== undefined && { method: 'POST', headers: { 'content-type': 'application/json' }, body };
    const response = await fetch(`http://127.0.0.1:${port}${path}`, { ...post, signal: ended.signal });
    return { status: response.status, text: await response.text() };
  };
  const query = (sql: string, stream = false) => http(`/query?sql=${encodeURIComponent(sql)}&stream=${stream}`);
  const { pid } = service.child;
  const databasePid = Number(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').split(' ')[0]);
  return { service, http, query, databasePid };
}

const responseWith = (status: number, text: string) => ({ status, text: expect.stringContaining(text) });
const temporaryFiles = (): string[] => readdirSync(join(dataDir, 'tmp')).toSorted();

it('spills large queries, names the variable of an exceeded limit, and keeps running', async () => {
  const { query } = await startService({ QUERY_MEMORY_MAX: '32MB', QUERY_SPILL_MAX: '50MB' });
  expect(await query(distinct(1_000_000))).toEqual(responseWith(200, '[["1000000"]]'));
  expect(await query(distinct(100_000_000))).toEqual(responseWith(400, 'QUERY_SPILL_MAX'));
  expect(await query('SELECT len(list(range)) FROM range(50000000)')).toEqual(responseWith(400, 'QUERY_MEMORY_MAX'));
  expect(await query(distinct(1_000_000))).toEqual(responseWith(200, '[["1000000"]]'));
});

it('responds beside slow jobs and calls, and rejects a query promptly once slow ones hold every slot', async () => {
  const { service, http, query } = await startService({ QUERY_TIME_MS_MAX: '120000' });
  const startSlow = (sql: string, count: number, stream: boolean): void => {
    for (let index = 0; index < count; index++) query(sql, stream).catch(() => {});
  };
  for (const caller of ['ada', 'bob']) await http('/queries', JSON.stringify({ sql: SLOW, caller }));
  await until('both jobs run', async () => (await http('/queries')).text.match(/RUNNING/g)?.length === 2);
  startSlow(SLOW, 2, false);
  expect(await query('SELECT 41 + 1')).toEqual(responseWith(200, '[[42]]'));

  startSlow(SLEEPING, 10, false);
  startSlow(SLEEPING, 40, true);
  for (const stream of [false, true]) {
    const rejected = async () => (await query('SELECT 1', stream)).text.includes('OVERLOADED');
    await until('a query is rejected', rejected, 15_000);
    expect(await query('SELECT 1', stream)).toEqual(responseWith(503, 'slow queries are running'));
  }
  // The embedded broker must write this job to its disk.
  expect((await http('/queries', JSON.stringify({ sql: 'SELECT 1' }))).status).toBe(202);

  ended.abort();
  ended = new AbortController();
  for (const stream of [false, true]) {
    await until('the slots are free', async () => (await query('SELECT 1', stream)).status === 200);
  }
  expect(service.lines.join('\n')).not.toContain('running a job again');
});

it('removes the temporary files of a killed process, but not those of a running one', async () => {
  const port = await freePort();
  processes.push(await startBrokerProcess(port, join(dataDir, 'broker'), { 'http.listener': 'off' }));
  const brokers = { TRUNKLINE_BROKERS: `127.0.0.1:${port}` };
  const running = await startService(brokers);
  const ofRunning = temporaryFiles();
  const killed = await startService(brokers);
  const ofKilled = temporaryFiles().filter((name) => !ofRunning.includes(name));
  writeFileSync(join(dataDir, 'tmp', ofKilled[0]!, 'spilled'), 'rows');
  process.kill(killed.databasePid, 'SIGKILL');
  expect(await killed.service.ended).toBe(1);
  expect(killed.service.lines.join('\n')).toContain('the database process exited with SIGKILL');
  expect(temporaryFiles()).toHaveLength(4);

  const later = await startService(brokers);
  expect(temporaryFiles().filter((name) => [...ofRunning, ...ofKilled].includes(name))).toEqual(ofRunning);
  await later.service.stop();
  expect(temporaryFiles()).toEqual(ofRunning);
  running.query(SLOW).catch(() => {});
  await running.query('SELECT 1');
  await running.service.kill(); // This also waits for the database process, which shares its output.
  expect(temporaryFiles()).toEqual([]);
});

it('runs small queries if it cannot create its temporary directory', async () => {
  writeFileSync(join(dataDir, 'tmp'), '');
  const { service, query } = await startService();
  expect(await query('SELECT count(*) FROM orders')).toEqual(responseWith(200, '[["10"]]'));
  expect(service.lines.join('\n')).toContain('queries cannot spill to QUERY_DATA_DIR');
});

it('rejects deeply nested JSON and a lone surrogate as bad requests', async () => {
  const { http } = await startService();
  const nested = '['.repeat(50_000) + ']'.repeat(50_000);
  for (const body of [nested, `{"sql":${nested}}`, `{"sql":"SELECT 1","other":${nested}}`]) {
    expect(await http('/queries', body)).toEqual(responseWith(400, 'must not be an object or an array'));
  }
  const body = JSON.stringify({ sql: 'SELECT 1', email: '\ud800@example.com' });
  expect(await http('/queries', body)).toEqual(responseWith(400, 'email must be valid Unicode'));
});
