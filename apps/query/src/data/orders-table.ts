import { existsSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { DuckDBInstance } from '@duckdb/node-api';
import { sqlString } from './sql-text.js';

/**
 * Generates `orders-<rows>-v2.parquet` in `dir` if it does not exist, and returns its path.
 *
 * Values are derived from hashes of the row number, so every machine gets the same table. A row takes about 20 bytes on
 * disk. The file is written under a temporary name and renamed, so a partial file is never used.
 */
export async function ordersTable(dir: string, rows: number, workDir = dir): Promise<string> {
  mkdirSync(dir, { recursive: true, mode: 0o750 });
  const path = join(dir, `orders-${rows}-v2.parquet`);
  if (existsSync(path)) return path;
  const temporaryPath = join(workDir, `orders-${rows}.${process.pid}.tmp`);
  const instance = await DuckDBInstance.create(':memory:');
  try {
    const connection = await instance.connect();
    await connection.run(generateSql(rows, temporaryPath));
    connection.closeSync();
    renameSync(temporaryPath, path);
  } finally {
    instance.closeSync();
    rmSync(temporaryPath, { force: true });
  }
  return path;
}

function generateSql(rows: number, path: string): string {
  return `COPY (
    SELECT i AS order_id,
           TIMESTAMP '2024-01-01' + INTERVAL (i * 31) SECOND AS placed_at,
           (hash(i) % 50000)::BIGINT AS customer_id,
           ['AT', 'BR', 'DE', 'FR', 'IN', 'JP', 'US'][1 + (hash(i + 1) % 7)::INT] AS country,
           ['anvil', 'bell', 'clock', 'drum', 'easel'][1 + (hash(i + 2) % 5)::INT] AS product,
           (1 + hash(i + 3) % 9)::INTEGER AS quantity,
           ((hash(i + 4) % 50000) / 100.0 + 1)::DECIMAL(18, 2) AS amount
    FROM range(${rows}) AS numbers(i)
  ) TO ${sqlString(path)} (FORMAT parquet)`;
}
