// Checks that every benchmark suite loads, and runs the three shortest ones through the benchmark's command line.
import assert from 'node:assert/strict';
import { readFileSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { tempDirectory } from '../bench/lib/servers.mjs';
import { runScript } from './run-script.mjs';

const SUITES = new URL('../bench/suites/', import.meta.url);
const suiteFiles = readdirSync(SUITES).filter((file) => file !== 'index.mjs');

async function checkSuitesLoad() {
  const { suites } = await import(new URL('index.mjs', SUITES).href);
  for (const file of suiteFiles) {
    for (const [name, suite] of Object.entries(await import(new URL(file, SUITES).href)))
      assert.ok(Object.values(suites).includes(suite), `${name} of ${file} is missing from suites/index.mjs`);
  }
}

/** Suites refer to roles by file name, so loading a suite does not detect a renamed role. */
function checkRoleNames() {
  const roles = readdirSync(new URL('../roles/', SUITES));
  const references = suiteFiles.flatMap((file) => [
    ...readFileSync(new URL(file, SUITES), 'utf8').matchAll(/'([\w-]+\.mjs)'/g),
  ]);
  assert.ok(references.length > 0, 'no suite refers to a role');
  for (const [, role] of references) assert.ok(roles.includes(role), `roles/${role} does not exist`);
}

async function checkSuiteRuns(suite) {
  const dir = tempDirectory('smoke');
  try {
    const json = join(dir, 'results.json');
    // A jar folder without jars leaves out Apache Kafka, whose start would take most of the time.
    const args = ['test/bench/main.mjs', '--only', suite, '--runs', '1', '--json', json];
    const output = await runScript(args, { TRUNKLINE_KAFKA_JARS: dir });
    const { machine, runs, rows } = JSON.parse(readFileSync(json, 'utf8'));
    assert.equal(machine.node, process.version);
    assert.equal(runs, 1);
    for (const { name, ours } of rows) assert.ok(ours > 0, `"${name}" has the result ${ours}`);
    const withGoal = rows.filter(({ reached }) => reached !== null);
    assert.ok(withGoal.length > 0, 'no result was compared with a goal');
    for (const { ours, yardstickValue, ratio } of withGoal) assert.equal(ratio, ours / yardstickValue);
    const reached = withGoal.filter((row) => row.reached).length;
    assert.equal(output.trimEnd().split('\n').at(-1), `${reached} of ${withGoal.length} goals reached`);
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}

export const benchChecks = [
  ['every benchmark suite loads and is registered', checkSuitesLoad],
  ['every role that a suite starts exists', checkRoleNames],
  ['the start benchmark reports results and a verdict', () => checkSuiteRuns('start')],
  ['the developer benchmark reports results and a verdict', () => checkSuiteRuns('developer')],
  ['the cluster-boot benchmark reports results and a verdict', () => checkSuiteRuns('cluster-boot')],
];
