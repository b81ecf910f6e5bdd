// Runs one query with DuckDB alone, as the baseline of the query sample.
import { DuckDBInstance } from '@duckdb/node-api';
import { args, nowMs, sendToParent } from '../lib/measure.mjs';

const { file, sql, settings } = args();
const connection = await (await DuckDBInstance.create(':memory:', settings)).connect();
await connection.run(`CREATE VIEW orders AS FROM '${file}'`);
const startedMs = nowMs();
const rows = (await connection.runAndReadAll(sql)).getRowsJson();
sendToParent({ rows, tookMs: nowMs() - startedMs, peakMb: process.resourceUsage().maxRSS / 1024 });
