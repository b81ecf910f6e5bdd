import type { Json } from '@duckdb/node-api';
// The package's index would load DuckDB itself, which only the database's child process needs.
import { intervalValue } from '@duckdb/node-api/lib/values/DuckDBIntervalValue.js';
import type { ResultColumn } from './database.js';

/** The full text of a value, or null for NULL. */
export function cellText(value: Json, type: string | undefined): string | null {
  if (value === null || typeof value === 'string') return value;
  if (type !== 'INTERVAL') return JSON.stringify(value);
  const { months, days, micros } = value as { months: number; days: number; micros: string };
  return intervalValue(months, days, BigInt(micros)).toString();
}

/** The texts of a row on the page and in an e-mail. */
export function shownRow(row: readonly Json[], columns: readonly ResultColumn[]): (string | null)[] {
  return row.map((value, index) =>
    typeof value === 'number' ? shownNumber(value) : cellText(value, columns[index]?.type),
  );
}

/** Rounds to 14 digits, which hides the error in a sum of DOUBLE values. Zeros never stand in for the lost digits. */
function shownNumber(value: number): string {
  const rounded = Number(value.toPrecision(14));
  return Math.abs(rounded) < 1e14 ? String(rounded) : rounded.toExponential();
}
