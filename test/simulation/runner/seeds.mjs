// `npm run test:sim [-- SIMULATION...]` runs seeds of the named simulations, or of all. SEED=7 runs one seed; otherwise
// RUNS seeds are run (see `defaultRuns`), starting at FIRST=1 and STRIDE=1 apart. STEPS sets the length of a run,
// TRACE=1 prints its events, and WORKERS=2 sets the number of threads.
import { bundle } from './bundle.mjs';
import { defaultRuns, selectSimulations } from './simulation-names.mjs';
import { runAll } from './worker-pool.mjs';
import { Totals } from './totals.mjs';

/** This many seeds of each simulation run twice, to check that runs are deterministic. */
const DETERMINISM_SEEDS = 3;
const { SEED, RUNS, FIRST = '1', STRIDE = '1', STEPS, TRACE, WORKERS = '2' } = process.env;
const first = Number(SEED ?? FIRST);
const runsOf = (simulation) => (SEED === undefined ? Number(RUNS ?? defaultRuns(simulation)) : 1);
const stride = Number(STRIDE);
const steps = STEPS === undefined ? undefined : Number(STEPS);
if (![first, runsOf(), stride, steps ?? 1, Number(WORKERS)].every((given) => Number.isInteger(given) && given > 0)) {
  console.error('SEED, RUNS, FIRST, STRIDE, STEPS and WORKERS must be positive integers');
  process.exit(2);
}

const simulations = selectSimulations(process.argv.slice(2));
const totals = new Totals();
const hashes = new Map();
const differing = [];

function* jobs() {
  for (const simulation of simulations) {
    const seeds = Array.from({ length: runsOf(simulation) }, (_, index) => first + index * stride);
    for (const seed of seeds) yield { simulation, seed, steps, trace: TRACE !== undefined };
    for (const seed of seeds.slice(0, DETERMINISM_SEEDS)) yield { simulation, seed, steps, isRepeat: true };
  }
}

/** The two runs of a seed may finish in either order. */
function compare({ simulation, seed }, { hash }) {
  const key = `${simulation} ${seed}`;
  const other = hashes.get(key);
  hashes.set(key, hash);
  if (other === undefined || other === hash) return;
  differing.push(`SEED=${seed} npm run test:sim -- ${simulation} # is not deterministic`);
  console.log(differing.at(-1));
}

const { path, remove } = await bundle();
try {
  await runAll(path, Number(WORKERS), jobs(), (job, result, tookMs) => {
    if (job.seed < first + DETERMINISM_SEEDS * stride) compare(job, result);
    if (job.isRepeat) return;
    if (job.trace) console.log([...result.lines, ...result.violations].join('\n'));
    const failure = totals.add(job, result, tookMs);
    if (failure !== undefined) console.log(failure);
  });
} finally {
  remove();
}
console.log(totals.table);
const empty = runsOf() > 1 ? totals.empty.map((simulation) => `${simulation}: nothing was acknowledged`) : [];
for (const line of empty) console.log(line);
for (const fault of totals.missingFaults) console.log(`${fault}: this fault was never injected`);
for (const line of totals.failures) console.log(`failed: ${line}`); // `npm run parts` repeats these lines at its end.
const failed = totals.failures.length + differing.length + empty.length + totals.missingFaults.length;
console.log(`${totals.seeds - totals.failures.length} passed, ${failed} failed`);
process.exit(failed === 0 ? 0 : 1);
