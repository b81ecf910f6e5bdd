import type { DuckDBConnection } from '@duckdb/node-api';
import { sqlName, sqlString } from '../data/sql-text.js';
import { MISSING, VALUE_FORMATS } from './value-formats.js';

/** Digits with separators, and perhaps a sign, a currency or a unit. Dates such as 01/02/2024 match too. */
const NUMBER_LIKE = String.raw`(?:[A-Z]{3} |[A-Z]{1,2}\$|(?i:kr|rs|rp|fr)[. ])?[^\pL\p{Nd}]*\p{Nd}[^\pL]*([eE][+-]?\d+|(\pL{1,3}| \pL+|\pL+/\pL+)\.?)?`;
const TIMESTAMP_WITH_OFFSET = String.raw`\d{4}-\d\d-\d\dT[\d:.]+[+-][\d:]+`;
const DATE_WITH_MONTH_NAME = String.raw`(?i:(\d\d?\.?[ /-]?)?(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*\.?[ /-]?\d[^\pL]*)`;
/** Digits alone, times and ISO dates sort correctly as text if they have the same length. */
const SORTABLE = /\+?\d+|\d\d(:\d\d)+|\d{4}[-/]\d\d([-/]\d\d)?/;
const GROUPED_INTEGER = /[+-]?(\d+|[1-9]\d{0,2}[.,]\d{3})/;
const VERSION_COLUMN = /(^|[^a-z])(version|ver|release|revision|section|chapter)( ?_?(number|no))?$/;
/** At most 12 integer digits and four decimals, apart from trailing zeros. */
const AMOUNT = /[+-]?\d{0,12}(\.\d{1,4}0*)?/;

export interface TypedColumn {
  /** The expression that selects the column. */
  readonly sql: string;
  /** Why a query may not treat its values as their author meant them. */
  readonly warning?: string;
}

/** Chooses the type of a text column. It is converted only if all its values have one unambiguous format. */
export async function typedColumn(
  connection: DuckDBConnection,
  source: string,
  name: string,
  delimiter: string,
): Promise<TypedColumn> {
  const column = await TextColumn.open(connection, source, name);
  if (!(await column.has('true'))) return { sql: sqlName(name) };
  for (const { type, pattern, needs, normalize } of VALUE_FORMATS) {
    const text = normalize?.(column.value) ?? column.value;
    const sql = `try_cast(${text} AS ${type})`;
    if (await column.has(`NOT ${column.matches(pattern)} OR ${sql} IS NULL`)) continue;
    if (needs !== undefined && !(await column.has(column.matches(needs)))) continue;
    if (type === 'DOUBLE' && (await isAmbiguous(column, delimiter))) {
      const example = await column.find(column.matches(/.*[.,].*/));
      return asText(column, `${example} could have decimals or a thousands separator`);
    }
    if (type !== 'DOUBLE') return { sql };
    const warning = delimiter === ',' ? await choicesWarning(column) : undefined;
    const numbers = (await exactAmounts(column, text)) ?? sql;
    return warning === undefined ? await decimalsOrVersions(column, numbers) : { sql: numbers, warning };
  }
  return await unconverted(column);
}

/**
 * Returns the SQL that reads a column as DECIMAL if all its values are amounts, so that sums and comparisons are exact.
 *
 * Every such column gets the same type, whatever its own number of decimals. With different scales, DuckDB would round
 * in a CASE or UNION over sums, and without the two spare decimals it would round a median. The width 24 keeps a
 * product from overflowing. DuckDB parses text much faster to the width 18, so the values are parsed to that first.
 */
async function exactAmounts(column: TextColumn, text: string): Promise<string | undefined> {
  if (await column.has(`NOT regexp_full_match(${text}, ${sqlString(AMOUNT.source)})`)) return undefined;
  return `cast(${text} AS DECIMAL(18, 6))::DECIMAL(24, 6)`;
}

/** Three decimals could be a group of thousands, except after a point in a file that commas separate. */
async function isAmbiguous(column: TextColumn, delimiter: string): Promise<boolean> {
  if (await column.has(`NOT ${column.matches(GROUPED_INTEGER)}`)) return false;
  return delimiter !== ',' || (await column.has(column.matches(/.*,.*/)));
}

/**
 * Returns a warning if a column that is read as numbers with a decimal comma may really hold lists. In a
 * comma-separated file, a quoted "1,3" may be two choices in a survey. A value such as "1,03" or "-1,3" shows that the
 * column has numbers.
 */
async function choicesWarning(column: TextColumn): Promise<string | undefined> {
  if (await column.has(`NOT ${column.matches(/\d+(,(0|[1-9]\d*))?/)}`)) return undefined;
  const example = await column.find(column.matches(/.*,.*/));
  return `is read as numbers with a decimal comma, such as ${example}; if these are lists, put a space after each comma`;
}

/**
 * Decides whether a column holds decimals or version numbers, which must stay text: as a number, the version 1.10 would
 * equal 1.1. Amounts have trailing zeros too, so the warning needs a value such as 1.9 beside 1.10, and none such as 1.75.
 */
async function decimalsOrVersions(column: TextColumn, sql: string): Promise<TypedColumn> {
  const example = await column.find(column.matches(/\d+\.[1-9]\d?0/));
  if (example === undefined) return { sql };
  const words = column.name.replaceAll(/(?<=[a-z])(?=[A-Z])/g, ' ').toLowerCase();
  if (VERSION_COLUMN.test(words)) return asText(column, `${example} is a version`);
  const hasSibling = await column.has(column.matches({ source: String.raw`${/\d+/.exec(example)![0]}\.\d` }));
  if (!hasSibling || (await column.has(`NOT ${column.matches(/\d+(\.[12]?\d)?/)}`))) return { sql };
  return {
    sql,
    warning: `is read as numbers, so the last zero of ${example} does not count; if these are versions, end the column's name with "version"`,
  };
}

/** Warns if many values look like numbers. Distinct ones are counted too, because one word may fill most rows. */
async function unconverted(column: TextColumn): Promise<TypedColumn> {
  const { value, name } = column;
  const isNumberLike = column.matches({ source: `${NUMBER_LIKE}|${TIMESTAMP_WITH_OFFSET}|${DATE_WITH_MONTH_NAME}` });
  if (!(await column.has(isNumberLike))) return { sql: sqlName(name) };
  const mayMislead =
    await column.holds(`(2 * count_if(${isNumberLike}) >= count(*) OR approx_count_distinct(${value}) FILTER (NOT ${isNumberLike}) <= 3)
    AND NOT (bool_and(${column.matches(SORTABLE)}) AND min(length(${value})) = max(length(${value})))`);
  if (!mayMislead) return { sql: sqlName(name) };
  const example =
    (await column.find(`NOT ${isNumberLike}`)) ??
    (await column.find(`NOT ${column.matches(/-?(0|[1-9]\d{0,14})(\.\d+)?|\d{4}-\d\d-\d\d/)}`)) ??
    (await column.find('true'));
  return asText(column, `its values, such as ${example}, are not all numbers or ISO dates in one format`);
}

function asText({ name }: TextColumn, reason: string): TypedColumn {
  const advice = 'convert it in the query, as with replace, try_cast or strptime';
  return { sql: sqlName(name), warning: `is text, and is compared alphabetically, because ${reason}; ${advice}` };
}

/** Looks up the values of a column that are not missing. */
class TextColumn {
  private constructor(
    private readonly connection: DuckDBConnection,
    private readonly source: string,
    readonly name: string,
    /** The SQL for a value without padding and with ASCII signs, or NULL if it is missing. */
    readonly value: string,
  ) {}

  /** Most columns need no cleaning, which would slow down every lookup. */
  static async open(connection: DuckDBConnection, source: string, name: string): Promise<TextColumn> {
    const raw = new TextColumn(connection, source, name, sqlName(name));
    const missing = `(?i:${MISSING.source})`;
    if (!(await raw.has(raw.matches({ source: `${missing}|[\\pZ\u2212].*|.*\\pZ` })))) return raw;
    const text = `trim(replace(${raw.value}, '\u2212', '-'))`;
    // `trim` is slow on long texts, and most values of such a column are clean.
    const isClean = `NOT ${raw.matches({ source: `${missing}|(?s:\\pZ.*|.*\\pZ|.*\u2212.*)` })}`;
    const value = `(CASE WHEN ${isClean} THEN ${raw.value} WHEN NOT regexp_full_match(${text}, ${sqlString(missing)}) THEN ${text} END)`;
    return new TextColumn(connection, source, name, value);
  }

  matches({ source }: Pick<RegExp, 'source'>): string {
    return `regexp_full_match(${this.value}, ${sqlString(source)})`;
  }

  async has(condition: string): Promise<boolean> {
    return (await this.find(condition)) !== undefined;
  }

  /** The first value for which the condition is true, quoted for a message. */
  async find(condition: string): Promise<string | undefined> {
    const found = await this.#select(`left(${this.value}, 40)`, condition);
    return found === undefined ? undefined : JSON.stringify(found);
  }

  async holds(aggregate: string): Promise<boolean> {
    return (await this.#select(aggregate, 'true')) === true;
  }

  async #select(expression: string, condition: string): Promise<unknown> {
    const sql = `SELECT ${expression} FROM ${this.source} WHERE ${this.value} IS NOT NULL AND (${condition}) LIMIT 1`;
    return (await this.connection.runAndReadAll(sql)).getRows()[0]?.[0];
  }
}
