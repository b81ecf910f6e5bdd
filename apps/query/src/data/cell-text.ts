import type { Json } from '@duckdb/node-api';
// The package's index would load DuckDB itself, which only the database's child process needs.
import { intervalValue } from '@duckdb/node-api/lib/values/DuckDBIntervalValue.js';
import type { ResultColumn } from './database.js';

const WITHOUT_EXPONENT = new Intl.NumberFormat('en', { useGrouping: false, maximumSignificantDigits: 21 });

/** The full text of a value, or null for NULL. */
export function cellText(value: Json, type: string | undefined): string | null {
  if (value === null || typeof value === 'string') return value;
  if (typeof value === 'number' && isDecimal(type)) return decimalText(value);
  if (type !== 'INTERVAL') return JSON.stringify(value);
  const { months, days, micros } = value as { months: number; days: number; micros: string };
  return intervalValue(months, days, BigInt(micros)).toString();
}

/** The texts of a row on the page and in an e-mail. */
export function shownRow(row: readonly Json[], columns: readonly ResultColumn[]): (string | null)[] {
  return row.map((value, index) => {
    const type = columns[index]?.type;
    return typeof value === 'number' && !isDecimal(type) ? shownNumber(value) : cellText(value, type);
  });
}

function isDecimal(type: string | undefined): boolean {
  return type?.startsWith('DECIMAL') === true;
}

/** JavaScript writes a number below a millionth with an exponent, which a DECIMAL never has. */
function decimalText(value: number): string {
  return Math.abs(value) < 1e-6 ? WITHOUT_EXPONENT.format(value) : String(value);
}

/** Rounds to 14 digits, which hides the error in a sum of DOUBLE values. Zeros never stand in for the lost digits. */
function shownNumber(value: number): string {
  const rounded = Number(value.toPrecision(14));
  return Math.abs(rounded) < 1e14 ? String(rounded) : rounded.toExponential();
}
