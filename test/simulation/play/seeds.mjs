// `npm run test:sim [-- AREA...]`: seeds of every area, or of those named. SEED=7 plays one, RUNS=100 so many from
// FIRST=1 on, STEPS says how long each is; TRACE=1 prints the events; WORKERS=2 threads play.
import { bundle } from './bundle.mjs';
import { areasWanted } from './areas-wanted.mjs';
import { playAll } from './players.mjs';
import { Totals } from './totals.mjs';

/** So many of each area are played twice: the same seed must be the same run. */
const TWICE = 3;
const { SEED, RUNS = '100', FIRST = '1', STEPS, TRACE, WORKERS = '2' } = process.env;
const first = Number(SEED ?? FIRST);
const runs = SEED === undefined ? Number(RUNS) : 1;
const steps = STEPS === undefined ? undefined : Number(STEPS);
if (![first, runs, steps ?? 1, Number(WORKERS)].every((given) => Number.isInteger(given) && given > 0)) {
  console.error('SEED, RUNS, FIRST, STEPS and WORKERS are whole numbers above 0');
  process.exit(2);
}

const areas = areasWanted(process.argv.slice(2));
const totals = new Totals();
const hashes = new Map();
const differing = [];

function* jobs() {
  for (const area of areas) {
    for (let seed = first; seed < first + runs; seed++) yield { area, seed, steps, trace: TRACE !== undefined };
    for (let seed = first; seed < first + Math.min(runs, TWICE); seed++) yield { area, seed, steps, isAgain: true };
  }
}

/** The two runs of a seed end in any order. */
function compare({ area, seed }, { hash }) {
  const key = `${area} ${seed}`;
  const other = hashes.get(key);
  hashes.set(key, hash);
  if (other === undefined || other === hash) return;
  differing.push(`SEED=${seed} npm run test:sim -- ${area} # is not the same run twice`);
  console.log(differing.at(-1));
}

const { path, remove } = await bundle();
try {
  await playAll(path, Number(WORKERS), jobs(), (job, played, tookMs) => {
    if (job.seed < first + TWICE) compare(job, played);
    if (job.isAgain) return;
    if (job.trace) console.log([...played.lines, ...played.faults].join('\n'));
    const failure = totals.add(job, played, tookMs);
    if (failure !== undefined) console.log(failure);
  });
} finally {
  remove();
}
console.log(totals.table);
const empty = runs > 1 ? totals.empty.map((area) => `${area}: nothing was acknowledged`) : [];
for (const line of empty) console.log(line);
for (const fault of totals.missingFaults) console.log(`${fault}: this fault was never injected`);
const failed = totals.failures.length + differing.length + empty.length + totals.missingFaults.length;
console.log(`${totals.seeds - totals.failures.length} passed, ${failed} failed`);
process.exit(failed === 0 ? 0 : 1);
