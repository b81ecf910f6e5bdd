import type { Json } from '@duckdb/node-api';
// The package's index would load DuckDB itself, which only the database's child process needs.
import { intervalValue } from '@duckdb/node-api/lib/values/DuckDBIntervalValue.js';

/** The text of a value on the page and in a CSV file, or null for NULL. */
export function cellText(value: Json, type: string | undefined): string | null {
  if (value === null || typeof value === 'string') return value;
  if (type !== 'INTERVAL') return JSON.stringify(value);
  const { months, days, micros } = value as { months: number; days: number; micros: string };
  return intervalValue(months, days, BigInt(micros)).toString();
}
