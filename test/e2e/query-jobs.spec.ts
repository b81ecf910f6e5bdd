import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { until } from '@trunkline/testing';
import { type QueryService, QueryServices, ROWS } from './query-services.js';

/** On a busy machine. */
const ENOUGH_MS = 90_000;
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
}, 2 * ENOUGH_MS);
afterAll(() => queries?.close());

async function begin({ url }: QueryService, sql: string, caller: string): Promise<string> {
  const headers = { 'content-type': 'application/json' };
  const response = await fetch(`${url}/queries`, { method: 'POST', headers, body: JSON.stringify({ sql, caller }) });
  expect(response.status).toBe(202);
  return ((await response.json()) as { id: string }).id;
}
const look = async ({ url }: QueryService, id: string): Promise<Job> =>
  (await fetch(`${url}/queries/${id}`)).json() as Promise<Job>;
const ended = (service: QueryService, id: string, step: string): Promise<Job> =>
  until(
    `${id} is ${step}`,
    async () => {
      const job = await look(service, id);
      return job.step === step && job;
    },
    ENOUGH_MS,
  );

it(
  'stops a runaway query and one that is cancelled, while another caller’s goes on; a killed worker’s is done by another',
  async () => {
    const [first, second] = queries.all;
    const runaway = await begin(first, ENDLESS, 'greedy');
    const behind = await begin(first, ENDLESS, 'greedy');
    const modest = await begin(second, 'SELECT count(*) AS n FROM orders', 'modest');
    await ended(first, modest, 'DONE');
    await ended(second, runaway, 'RUNNING');
    await ended(second, behind, 'QUEUED');
    const lines = await (await fetch(`${first.url}/queries/${modest}/rows`)).text();
    expect(lines).toBe(`[{"name":"n","type":"BIGINT"}]\n["${ROWS}"]\n`);
    expect((await fetch(`${first.url}/queries/${runaway}/rows`)).status).toBe(409);
    expect((await ended(second, runaway, 'FAILED')).error).toContain('QUERY_TIMED_OUT');
    await ended(second, behind, 'RUNNING');
    await fetch(`${second.url}/queries/${behind}`, { method: 'DELETE' });
    await ended(first, behind, 'CANCELLED');

    const all = 'SELECT order_id, placed_at, country, amount FROM orders';
    const long = await begin(first, all, 'reports');
    const { worker } = await until('it has some of its rows', async () => {
      const job = await look(first, long);
      return job.step === 'RUNNING' && job.rows > 0 && job;
    });
    const killed = queries.all.find(({ process }) => String(process.child.pid) === worker)!;
    await killed.process.kill();
    const left = queries.all.find((service) => service !== killed)!;
    const done = await ended(left, long, 'DONE');
    expect([done.rows, done.worker]).toEqual([ROWS, String(left.process.child.pid)]);
    const rows = (await (await fetch(`${left.url}/queries/${long}/rows`)).text()).trimEnd().split('\n').slice(1);
    expect(new Set(rows.map((row) => (JSON.parse(row) as unknown[])[0])).size).toBe(ROWS);
    expect(rows).toHaveLength(ROWS);
  },
  4 * ENOUGH_MS,
);
