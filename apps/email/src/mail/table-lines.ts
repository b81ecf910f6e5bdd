/** Aligns rows, each a JSON array, as a table of plain text. A line that is not such an array stays as it is. */
export function tableLines(lines: readonly string[]): string[] {
  const rows = lines.map(cellsOf);
  const widthOf = (index: number): number => Math.max(...rows.map((cells) => cells?.[index]?.length ?? 0));
  const align = (cells: string[]): string => cells.map((cell, index) => cell.padEnd(widthOf(index))).join('  ');
  return rows.map((cells, index) => (cells === undefined ? lines[index]! : align(cells).trimEnd()));
}

function cellsOf(line: string): string[] | undefined {
  try {
    const texts = (JSON.parse(line) as unknown[]).map((cell) =>
      typeof cell === 'string' ? cell : cell === null ? '' : JSON.stringify(cell),
    );
    return texts.map((text) => text.replaceAll(/\p{Cc}+/gu, ' '));
  } catch {
    return undefined;
  }
}
