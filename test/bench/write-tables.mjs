// `npm run bench:tables -- [FILE]` writes the tables of docs/performance.md, and its chart there and in the README, from
// the results of one documented run.
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { figuresOf, withChart, withTables } from './lib/page-tables.mjs';
import { DOCUMENTED_FILE } from './lib/report.mjs';
import { DOCUMENTED } from './suites/index.mjs';

const PAGE = 'docs/performance.md';
const README = 'README.md';
const file = process.argv[2] ?? DOCUMENTED_FILE;

try {
  if (!existsSync(file)) throw new Error('it does not exist; run `npm run bench -- --documented` first');
  const { scale, failed, rows } = JSON.parse(readFileSync(file, 'utf8')) ?? {};
  if (!Array.isArray(rows)) throw new Error('it has no results of a benchmark');
  const missing = Object.keys(DOCUMENTED).filter((name) => !rows.some(({ suite }) => suite === name));
  if (missing.length > 0) throw new Error(`it lacks ${missing.join(', ')}; run the whole documented set`);
  if (scale !== 1) throw new Error(`it was measured with --scale ${scale}`);
  if (failed.length > 0) throw new Error(`these suites failed: ${failed.join(', ')}`);
  const figure = figuresOf(rows);
  const [page, readme] = [PAGE, README].map((path) =>
    withChart(readFileSync(path, 'utf8').replaceAll('\r\n', '\n'), figure),
  );
  writeFileSync(PAGE, withTables(page, figure));
  writeFileSync(README, readme);
  console.log(
    `Wrote the tables of ${PAGE}, and the charts. Update the figures in its text, and in the README, from the same run.`,
  );
} catch (error) {
  console.error(`could not write the tables from ${file}: ${error.message}`);
  process.exit(1);
}
