// Queries that need more than the sample's memory limit, against DuckDB alone with the same limit and threads.
import assert from 'node:assert/strict';
import { renameSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { median, nowMs, runRole, scaled } from '../lib/measure.mjs';
import { measureSample } from '../lib/sample-service.mjs';
import { tempDirectory } from '../lib/servers.mjs';

const MAX_EXTRA_MB = 500;

const queriesOver = (rows) => ({
  sort: `FROM orders ORDER BY amount, order_id LIMIT 10 OFFSET ${Math.floor(rows / 2)}`,
  DISTINCT: 'SELECT count(*) FROM (SELECT DISTINCT * FROM orders)',
  join: `SELECT count(*), max(a.placed_at - b.placed_at), count_if(a.product = b.product), count_if(a.amount > b.amount)
    FROM orders a JOIN orders b ON a.order_id = (b.order_id * 7) % ${rows}`,
  grouping: `SELECT count(*), max(sold) FROM (SELECT sum(quantity) AS sold FROM orders GROUP BY customer_id, country, amount)`,
});

/** The sample returns a short `DECIMAL` as a number, and DuckDB as a string with trailing zeros. */
const withNumbers = (rows) =>
  rows.map((row) => row.map((value) => (/^\d+(\.\d+)?$/.test(value) ? Number(value) : value)));

/** The time of a job in a new service, from the request to its last row. */
async function runInSample(file, sql) {
  let result;
  const settings = { QUERY_FILES: dirname(file) };
  const peaks = await measureSample('query', true, tempDirectory('query'), settings, async (url) => {
    const startedMs = nowMs();
    const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify({ sql }) };
    const { id } = await (await fetch(`${url}/queries`, request)).json();
    const response = await fetch(`${url}/queries/${id}/rows?follow=true`);
    const text = await response.text();
    assert.ok(response.ok, text);
    const [, ...lines] = text.trimEnd().split('\n');
    result = { rows: lines.map((line) => JSON.parse(line)), tookMs: nowMs() - startedMs };
  });
  return { ...result, peakMb: Object.values(peaks)[0] };
}

export async function largeQueriesSuite(report, runs, options) {
  const { ordersTable } = await import('../../../apps/query/dist/data/orders-table.js');
  const { DEFAULT_LIMITS } = await import('../../../apps/query/dist/config.js');
  const rows = scaled(20_000_000, options);
  const dir = tempDirectory('orders');
  try {
    const file = join(dir, 'orders.parquet');
    renameSync(await ordersTable(dir, rows), file);
    const settings = {
      threads: '2',
      memory_limit: `${DEFAULT_LIMITS.maxMemoryBytes}B`,
      temp_directory: join(dir, 'spill'),
    };
    for (const [kind, sql] of Object.entries(queriesOver(rows))) {
      const [sample, alone] = [[], []];
      for (let run = 0; run < runs; run++) {
        sample.push(await runInSample(file, sql));
        alone.push(await runRole('duckdb-query.mjs', { file, sql, settings }));
        assert.deepEqual(withNumbers(sample[run].rows), withNumbers(alone[run].rows));
      }
      const of = (results, field) => median(results.map((result) => result[field]));
      const name = `${kind} over ${rows.toLocaleString('en')} rows`;
      report.add({
        name: `${name}: time`,
        unit: 'ms',
        ours: of(sample, 'tookMs'),
        yardstickName: 'DuckDB alone',
        yardstick: of(alone, 'tookMs'),
        goal: { atMost: 1.5, aim: 1.1 },
      });
      report.add({
        name: `${name}: peak memory`,
        unit: 'MB',
        ours: of(sample, 'peakMb'),
        yardstickName: `DuckDB alone + ${MAX_EXTRA_MB} MB`,
        yardstick: of(alone, 'peakMb') + MAX_EXTRA_MB,
        goal: { atMost: 1 },
      });
    }
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}
