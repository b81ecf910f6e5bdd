/** DuckDB rejects a longer row anyway. */
const MAX_LINE_LENGTH = 4_194_304;

/** Empties the lines of white space outside quoted fields, which DuckDB would reject as rows with too few fields. */
export async function* emptyBlankLines(
  chunks: AsyncIterable<string>,
  delimiter: string,
): AsyncGenerator<string, void, undefined> {
  const quotedField = new RegExp(`(?:^|[${delimiter}]) ?"[^"]*(?:""[^"]*)*("|$)`, 'g');
  let isQuoted = false;
  const convert = (line: string): string => {
    if (!line.includes('"')) return isQuoted || line.trim() !== '' ? line : '';
    for (const [, closingQuote] of (isQuoted ? `"${line}` : line).matchAll(quotedField)) isQuoted = closingQuote === '';
    return line;
  };
  let rest = '';
  for await (const chunk of chunks) {
    const lines = (rest + chunk).split('\n');
    rest = lines.pop() ?? '';
    if (rest.length > MAX_LINE_LENGTH) throw new Error(`a line has more than ${MAX_LINE_LENGTH} characters`);
    yield lines.map((line) => `${convert(line)}\n`).join('');
  }
  yield convert(rest);
}
