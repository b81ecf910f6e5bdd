import type { DuckDBConnection } from '@duckdb/node-api';
import { sqlName } from '../data/sql-text.js';

interface Format {
  readonly type: string;
  readonly pattern: RegExp;
  /** The delimiters of files in which three decimals could also be a group of thousands. */
  readonly ambiguousWith?: string;
}

/** Codes with a leading zero or plus, and dates such as 01/02/2024, match none of these. */
const FORMATS: readonly Format[] = [
  { type: 'BIGINT', pattern: /-?(0|[1-9]\d*)/ },
  { type: 'DOUBLE', pattern: /-?(0|[1-9]\d{0,14})(\.\d+)?([eE][+-]\d+)?/, ambiguousWith: ';\t|' },
  { type: 'DOUBLE', pattern: /-?(0|[1-9]\d{0,14})(,\d+)?([eE][+-]\d+)?/, ambiguousWith: ',;\t|' },
  { type: 'DATE', pattern: /\d{4}-\d\d-\d\d/ },
  { type: 'TIMESTAMP', pattern: /\d{4}-\d\d-\d\d([ T]\d\d:\d\d(:\d\d(\.\d{1,6})?Z?)?)?/ },
  { type: 'BOOLEAN', pattern: /true|false|True|False|TRUE|FALSE/ },
];
const GROUPED_INTEGER = /-?(\d+|[1-9]\d{0,2}[.,]\d{3})/;

/** Returns the SQL that selects a text column. It is converted only if all its values have one unambiguous format. */
export async function typedColumn(
  connection: DuckDBConnection,
  source: string,
  name: string,
  delimiter: string,
): Promise<string> {
  const value = `nullif(trim(${sqlName(name)}), '')`;
  const differsFrom = (pattern: RegExp): string => `NOT regexp_full_match(${value}, '${pattern.source}')`;
  const hasValue = async (condition: string): Promise<boolean> => {
    const found = await connection.run(`SELECT 1 FROM ${source} WHERE ${value} IS NOT NULL AND (${condition}) LIMIT 1`);
    return found.rowCount > 0;
  };
  for (const { type, pattern, ambiguousWith = '' } of (await hasValue('true')) ? FORMATS : []) {
    const converted = `try_cast(replace(${value}, ',', '.') AS ${type})`;
    if (await hasValue(`${differsFrom(pattern)} OR ${converted} IS NULL`)) continue;
    if (ambiguousWith.includes(delimiter) && !(await hasValue(differsFrom(GROUPED_INTEGER)))) continue;
    return `${converted} AS ${sqlName(name)}`;
  }
  return sqlName(name);
}
