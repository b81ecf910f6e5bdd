import { sqlString } from '../data/sql-text.js';

/** DuckDB runs the patterns, and matches them against whole values. */
interface ValueFormat {
  readonly type: string;
  readonly pattern: RegExp;
  /** At least one value must match this too. */
  readonly needs?: RegExp;
  /** Returns the SQL that spells a value as DuckDB reads it. */
  readonly normalize?: (value: string) => string;
}

/** How spreadsheets, databases and statistics programs write a missing value. A text column keeps these. */
export const MISSING = /|#?n\/?a|n\.a\.|nan|null|none|\\N|\.{1,3}|--?|–|—|\?/;

/** The thousands separators that are never a decimal sign. */
const SPACES = " \u00a0\u202f'’";
/** A column in which every value has a plus and no decimals holds phone numbers. */
const NOT_A_PHONE_NUMBER = /[^+].*|.*[.,].*/;

function grouped(separators: string, maxGroups: number): string {
  return String.raw`[1-9]\d{0,2}([${separators}]\d{3}){1,${maxGroups}}`;
}

function without(separators: string, value: string): string {
  return `regexp_replace(${value}, ${sqlString(`[${separators}]`)}, '', 'g')`;
}

/** A plus may precede only a short integer. */
function integers(separators: string): ValueFormat {
  return {
    type: 'BIGINT',
    pattern: new RegExp(String.raw`-?(0|[1-9]\d*|${grouped(separators, 6)})|\+(0|[1-9]\d{0,5})`),
    needs: NOT_A_PHONE_NUMBER,
    normalize: (value) => without(separators, value),
  };
}

/** An exponent needs a sign or decimals, because 12E3 may be a code. */
function decimals(point: string, separators: string): ValueFormat {
  const integer = String.raw`(0|[1-9]\d{0,14}|${grouped(separators, 4)})`;
  const fraction = String.raw`${integer}?[${point}]\d+([eE][+-]?\d+)?`;
  return {
    type: 'DOUBLE',
    pattern: new RegExp(String.raw`[+-]?(${fraction}|${integer}([eE][+-]\d+)?|[Ii]nf(inity)?)`),
    needs: new RegExp(`.*[${point}eEf].*`),
    normalize: (value) => `replace(${without(separators, value)}, ',', '.')`,
  };
}

/** The first that fits applies. Codes with a leading zero, and dates such as 01/02/2024, fit none. */
export const VALUE_FORMATS: readonly ValueFormat[] = [
  integers(SPACES),
  decimals('.', `,${SPACES}`),
  decimals(',', `.${SPACES}`),
  integers(','),
  // Four groups alone may be IP addresses.
  { ...integers('.'), needs: /[^.]*(\.\d+){0,2}/ },
  { type: 'DATE', pattern: /\d{4}-\d\d-\d\d/ },
  { type: 'TIMESTAMP', pattern: /\d{4}-\d\d-\d\d([ T]\d\d:\d\d(:\d\d(\.\d{1,6})?Z?)?)?/ },
  { type: 'BOOLEAN', pattern: /true|false|True|False|TRUE|FALSE/ },
];
