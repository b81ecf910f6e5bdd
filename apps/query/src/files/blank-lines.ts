/** Empties the lines of white space outside quoted fields, which DuckDB would reject as rows with too few fields. */
export async function* emptyBlankLines(
  batches: AsyncIterable<readonly string[]>,
  delimiter: string,
): AsyncGenerator<string, void, undefined> {
  const quotedField = new RegExp(`(?:^|[${delimiter}]) ?"[^"]*(?:""[^"]*)*("|$)`, 'g');
  let isQuoted = false;
  const convert = (line: string): string => {
    if (!line.includes('"')) return isQuoted || line.trim() !== '' ? line : '';
    for (const [, closingQuote] of (isQuoted ? `"${line}` : line).matchAll(quotedField)) isQuoted = closingQuote === '';
    return line;
  };
  for await (const lines of batches) yield lines.map((line) => `${convert(line)}\n`).join('');
}
