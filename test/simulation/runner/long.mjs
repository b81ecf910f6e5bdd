// `npm run test:sim:long -- --minutes 60 [--workers 2] [--first N] [--out FILE] [SIMULATION...]` runs new seeds for the
// given time, which is shared equally among the simulations. Each failure is printed immediately with the command that
// reproduces it, and again on exit, including after SIGTERM. With --out, failures are also appended to that file.
import { appendFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { selectSimulations } from './simulation-names.mjs';
import { bundle } from './bundle.mjs';
import { runAll } from './worker-pool.mjs';
import { Totals } from './totals.mjs';

/** Some runs take more steps than the default, to reach states that need a long history. */
const STEPS_LONG = [undefined, undefined, undefined, 600, 1200];
const REPORT_INTERVAL_MS = 300_000;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    minutes: { type: 'string', default: '60' },
    workers: { type: 'string', default: '2' },
    first: { type: 'string', default: String(1_000_000 + (Date.now() % 2 ** 30)) },
    out: { type: 'string' },
  },
});
const [minutes, workers, first] = [values.minutes, values.workers, values.first].map(Number);
if (!(minutes > 0) || !(workers > 0) || !Number.isInteger(first)) {
  console.error('usage: npm run test:sim:long -- --minutes 60 [--workers 2] [--first N] [--out FILE] [SIMULATION...]');
  process.exit(2);
}
const simulations = selectSimulations(positionals);
const totals = new Totals();
const startMs = Date.now();
const spentMs = () => Date.now() - startMs;

function* jobs() {
  for (let seed = first; spentMs() < minutes * 60_000; seed++) {
    const simulation = simulations.toSorted((left, right) => totals.tookMs(left) - totals.tookMs(right))[0];
    yield { simulation, seed, steps: STEPS_LONG[seed % STEPS_LONG.length] };
  }
}

const report = (text) => console.log(`${new Date().toISOString().slice(11, 19)} ${text}`);
report(`${simulations.join(', ')}: ${minutes} minutes on ${workers} threads, starting at seed ${first}`);
const reportTimer = setInterval(
  () => report(`after ${Math.round(spentMs() / 60_000)} minutes\n${totals.table}`),
  REPORT_INTERVAL_MS,
);
process.once('exit', () => {
  report(`ended after ${(spentMs() / 60_000).toFixed(1)} minutes\n${totals.table}`);
  for (const failure of totals.failures) console.log(failure);
  console.log(`${totals.seeds - totals.failures.length} passed, ${totals.failures.length} failed`);
});
const { path } = await bundle();
await runAll(path, workers, jobs(), (job, result, tookMs) => {
  const failure = totals.add(job, result, tookMs);
  if (failure === undefined) return;
  report(failure);
  if (values.out !== undefined) appendFileSync(values.out, `${failure}\n`);
});
clearInterval(reportTimer);
process.exit(totals.failures.length === 0 ? 0 : 1);
