// `npm run test:mutants [-- NAME...]` plants one bug at a time and runs the simulation or spec that must detect it.
// With arguments, only mutants whose name contains one of them are planted. SEEDS=100 limits the seeds per mutant, and
// WORKERS=2 sets the number of threads.
import { spawnSync } from 'node:child_process';
import { MUTANTS } from '../mutants/index.mjs';
import { SIMULATION_NAMES } from './simulation-names.mjs';
import { bundle } from './bundle.mjs';
import { runAll } from './worker-pool.mjs';

const { SEEDS = '100', WORKERS = '2' } = process.env;
const filters = process.argv.slice(2);
const selected = MUTANTS.filter(({ name }) => filters.length === 0 || filters.some((filter) => name.includes(filter)));
if (selected.length === 0) {
  console.error(`no mutant matches; the names are:\n${MUTANTS.map(({ name }) => name).join('\n')}`);
  process.exit(2);
}

/** Returns the lowest seed that detects the mutant and its first violation, or undefined if no seed does. */
async function detectWithSeeds({ foundBy, changes, first = 1, stride = 1 }) {
  const { path, remove } = await bundle(changes);
  let found;
  function* jobs() {
    for (let index = 0; index < Number(SEEDS) && found === undefined; index++)
      yield { simulation: foundBy, seed: first + index * stride };
  }
  try {
    await runAll(path, Number(WORKERS), jobs(), ({ seed }, { violations }) => {
      if (violations.length > 0 && !(found?.seed < seed)) found = { seed, as: violations[0].split('\n')[0] };
    });
  } finally {
    remove();
  }
  return found;
}

/** Returns the first failing test of the spec, or undefined if the spec passes. */
function detectWithSpec({ name, foundBy }) {
  const flags = ['--experimental-vm-modules', '--no-warnings'];
  const run = ['node_modules/jest/bin/jest.js', '--json', '--runTestsByPath', foundBy];
  const env = { ...process.env, TEST_PROJECT: 'mutant', TRUNKLINE_MUTANT: name };
  const { status, stdout } = spawnSync(process.execPath, [...flags, ...run], {
    encoding: 'utf8',
    maxBuffer: 2 ** 28,
    env,
  });
  if (status === 0) return undefined;
  const { testResults = [], numFailedTests = 0 } = JSON.parse(stdout || '{}');
  if (numFailedTests === 0)
    throw new Error(`${foundBy} did not run: ${testResults[0]?.message ?? 'Jest printed no results'}`);
  const failed = testResults.flatMap(({ assertionResults }) => assertionResults).find((one) => one.status === 'failed');
  return { as: failed.fullName };
}

const rows = [];
for (const mutant of selected) {
  const { name, source, foundBy } = mutant;
  let found;
  let outcome;
  try {
    found = await (SIMULATION_NAMES.includes(foundBy) ? detectWithSeeds(mutant) : detectWithSpec(mutant));
    outcome = found === undefined ? 'NOT FOUND' : found.as;
  } catch (reason) {
    outcome = `NOT PLANTED: ${reason.message}`;
  }
  const where = found?.seed === undefined ? foundBy.split('/').at(-1) : `${foundBy}, seed ${found.seed}`;
  console.log(`${found === undefined ? 'FAIL' : 'found'} ${name}: ${where}: ${outcome.slice(0, 160)}`);
  rows.push({ name, source, where, isFound: found !== undefined });
}
console.log('\n| mutant | source | found by |\n|---|---|---|');
for (const { name, source, where, isFound } of rows)
  console.log(`| ${name} | ${source} | ${isFound ? where : '**nothing**'} |`);
const failed = rows.filter(({ isFound }) => !isFound).length;
console.log(`\n${rows.length - failed} passed, ${failed} failed`);
process.exitCode = failed === 0 ? 0 : 1; // process.exit() would cut off output that is still queued for a pipe.
