import Papa from 'papaparse';

/** A quoted field may span this many lines. */
const MAX_ROW_LINES = 100;

export interface CsvRow {
  /** The line of the file on which the row starts. */
  readonly line: number;
  /** Undefined if the row's quotes are invalid. */
  readonly cells: readonly string[] | undefined;
}

export function parseRow(text: string, delimiter: string): string[] | 'unclosed' | 'invalid' {
  const { data, errors } = Papa.parse<string[]>(text.replace(/(?<=") +$/, ''), { delimiter, newline: '\n' });
  if (errors.length === 0) return (data[0] ?? []).map((cell) => cell.trim());
  return errors.every(({ code }) => code === 'MissingQuotes') ? 'unclosed' : 'invalid';
}

/** Parses each row separately, so that an unclosed quote spoils its own line and does not swallow the following ones. */
export async function* csvRows(
  lines: AsyncIterator<string, void> | Iterator<string, void>,
  delimiter: string,
  firstLine: number,
): AsyncGenerator<CsvRow, void, undefined> {
  const pending: string[] = [];
  const hasLines = async (count: number): Promise<boolean> => {
    if (pending.length >= count) return true;
    const next = await lines.next();
    if (next.done !== true) pending.push(next.value);
    return next.done !== true;
  };
  let line = firstLine;
  while (await hasLines(1)) {
    let count = 0;
    let parsed: ReturnType<typeof parseRow>;
    do {
      count += 1;
      parsed = parseRow(pending.slice(0, count).join('\n'), delimiter);
    } while (parsed === 'unclosed' && count < MAX_ROW_LINES && (await hasLines(count + 1)));
    const cells = Array.isArray(parsed) ? parsed : undefined;
    yield { line, cells };
    line += pending.splice(0, cells === undefined ? 1 : count).length;
  }
}
