import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { until } from '@trunkline/test-support';
import { type QueryService, QueryServices, ROWS } from './query-services.js';

/** Allows for a busy machine. */
const TIMEOUT_MS = 90_000;
const ENDLESS = 'SELECT sum(hash(a.order_id + b.order_id) % 7) FROM orders a, orders b';

interface Job {
  readonly step: string;
  readonly rows: number;
  readonly worker: string;
  readonly error: string;
}

let queries: QueryServices;

beforeAll(async () => {
  queries = await QueryServices.start();
}, 2 * TIMEOUT_MS);
afterAll(() => queries?.close());

async function startJob({ url }: QueryService, sql: string, caller: string): Promise<string> {
  const headers = { 'content-type': 'application/json' };
  const response = await fetch(`${url}/queries`, { method: 'POST', headers, body: JSON.stringify({ sql, caller }) });
  expect(response.status).toBe(202);
  return ((await response.json()) as { id: string }).id;
}
const getJob = async ({ url }: QueryService, id: string): Promise<Job> =>
  (await fetch(`${url}/queries/${id}`)).json() as Promise<Job>;
const waitForStep = (service: QueryService, id: string, step: string): Promise<Job> =>
  until(
    `${id} is ${step}`,
    async () => {
      const job = await getJob(service, id);
      return job.step === step && job;
    },
    TIMEOUT_MS,
  );

it(
  'times out and cancels queries without blocking another caller, and reruns the job of a killed worker',
  async () => {
    const [first, second] = queries.all;
    const runaway = await startJob(first, ENDLESS, 'greedy');
    const queued = await startJob(first, ENDLESS, 'greedy');
    const modest = await startJob(second, 'SELECT count(*) AS n FROM orders', 'modest');
    await waitForStep(first, modest, 'DONE');
    await waitForStep(second, runaway, 'RUNNING');
    await waitForStep(second, queued, 'QUEUED');
    const lines = await (await fetch(`${first.url}/queries/${modest}/rows`)).text();
    expect(lines).toBe(`[{"name":"n","type":"BIGINT"}]\n["${ROWS}"]\n`);
    expect((await fetch(`${first.url}/queries/${runaway}/rows`)).status).toBe(409);
    expect((await waitForStep(second, runaway, 'FAILED')).error).toContain('QUERY_TIMED_OUT');
    await waitForStep(second, queued, 'RUNNING');
    await fetch(`${second.url}/queries/${queued}`, { method: 'DELETE' });
    await waitForStep(first, queued, 'CANCELLED');

    const all = 'SELECT order_id, placed_at, country, amount FROM orders';
    const long = await startJob(first, all, 'reports');
    const { worker } = await until('the job has produced some rows', async () => {
      const job = await getJob(first, long);
      return job.step === 'RUNNING' && job.rows > 0 && job;
    });
    const killed = queries.all.find(({ process }) => String(process.child.pid) === worker)!;
    await killed.process.kill();
    const survivor = queries.all.find((service) => service !== killed)!;
    const done = await waitForStep(survivor, long, 'DONE');
    expect([done.rows, done.worker]).toEqual([ROWS, String(survivor.process.child.pid)]);
    const rows = (await (await fetch(`${survivor.url}/queries/${long}/rows`)).text()).trimEnd().split('\n').slice(1);
    expect(new Set(rows.map((row) => (JSON.parse(row) as unknown[])[0])).size).toBe(ROWS);
    expect(rows).toHaveLength(ROWS);
  },
  4 * TIMEOUT_MS,
);
