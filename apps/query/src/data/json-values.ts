import { DuckDBDecimalValue, type DuckDBValueConverter, type Json, JsonDuckDBValueConverter } from '@duckdb/node-api';

/** A decimal number with at most this many digits is unchanged by a round trip through a JavaScript number. */
const MAX_EXACT_DIGITS = 15;
const EXACT_LIMIT = 10n ** BigInt(MAX_EXACT_DIGITS);
/** The powers of ten that a JavaScript number holds exactly. */
const POWERS_OF_TEN = Array.from({ length: 23 }, (_, exponent) => Number(`1e${exponent}`));

/** Converts a value of a result to JSON as the driver does, except for a DECIMAL, also one inside a list or a struct. */
export const toJson: DuckDBValueConverter<Json> = (value, type, converter) =>
  value instanceof DuckDBDecimalValue ? decimalToJson(value) : JsonDuckDBValueConverter(value, type, converter);

/** Returns a number if that keeps every digit, and otherwise a string without trailing zeros. */
function decimalToJson(decimal: DuckDBDecimalValue): number | string {
  // Dividing two exact numbers gives the same result as parsing the text, and is much faster for a large download.
  const divisor = POWERS_OF_TEN[decimal.scale];
  if (divisor !== undefined && decimal.value < EXACT_LIMIT && decimal.value > -EXACT_LIMIT) {
    return Number(decimal.value) / divisor;
  }
  const text = decimal.scale === 0 ? decimal.toString() : decimal.toString().replace(/\.?0+$/, '');
  const digits = text.replace(/^[-0.]+/, '').replace('.', '');
  return digits.length <= MAX_EXACT_DIGITS ? Number(text) : text;
}
