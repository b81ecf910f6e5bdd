// Checks that every benchmark suite loads, and runs the shortest ones through the benchmark's command line.
import assert from 'node:assert/strict';
import { readFileSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { figuresOf, withChart, withTables } from '../bench/lib/page-tables.mjs';
import { Report } from '../bench/lib/report.mjs';
import { tempDirectory } from '../bench/lib/servers.mjs';
import { runScript } from './run-script.mjs';

const SUITES = new URL('../bench/suites/', import.meta.url);
const suiteFiles = readdirSync(SUITES).filter((file) => file !== 'index.mjs');

async function checkSuitesLoad() {
  const { DOCUMENTED, HEADLINE, JOBS, suites } = await import(new URL('index.mjs', SUITES).href);
  for (const name of [...HEADLINE, ...JOBS, ...Object.keys(DOCUMENTED)])
    assert.ok(name in suites, `the suite ${name} does not exist`);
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

async function checkSuiteRuns(suite, ...options) {
  const dir = tempDirectory('smoke');
  try {
    const json = join(dir, 'results.json');
    // A jar folder without jars leaves out Apache Kafka, whose start would take most of the time.
    const args = ['test/bench/main.mjs', '--only', suite, '--runs', '1', '--json', json, ...options];
    const output = await runScript(args, { TRUNKLINE_KAFKA_JARS: dir });
    const { machine, runs, rows } = JSON.parse(readFileSync(json, 'utf8'));
    assert.equal(machine.node, process.version);
    assert.equal(runs, 1);
    assert.ok(rows.length > 0, 'no result was reported');
    // The kernel counts CPU time in steps of 10 ms, which a tiny load may not reach.
    for (const { name, ours } of rows)
      assert.ok(name.endsWith(' CPU') ? ours >= 0 : ours > 0, `"${name}" has the result ${ours}`);
    const compared = rows.filter(({ ratio }) => ratio !== null);
    for (const { ours, yardstickValue, ratio } of compared) assert.equal(ratio, ours / yardstickValue);
    assert.match(output.trimEnd().split('\n').at(-1), /^\d+ of \d+ required goals and \d+ of \d+ aims reached/);
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}

function checkVerdicts() {
  const lines = [];
  const report = new Report((line) => lines.push(line));
  const verdict = (ours, yardstick, goal) => {
    report.add({ name: 'row', unit: 'ms', ours, yardstickName: 'peer', yardstick, goal });
    return /\((.*)\)$/.exec(lines.at(-1))?.[1];
  };
  assert.equal(verdict(8, 10, { atMost: 0.9, aim: 0.65 }), 'required <= 0.9: reached; aim <= 0.65: not reached');
  assert.equal(verdict(25, 10, { atLeast: 1.8, aim: 2.5 }), 'required >= 1.8: reached; aim >= 2.5: reached');
  assert.equal(verdict(9, 10, { atLeast: 0.95 }), 'required >= 0.95: MISSED');
  assert.equal(verdict(11, 10, { aim: 1 }), 'aim <= 1: not reached');
  assert.equal(verdict(11, 10, { aimAtLeast: 1 }), 'aim >= 1: reached');
  assert.equal(verdict(9, 10), undefined);
  assert.equal(verdict(9, undefined, { atMost: 1, aim: 0.5 }), undefined);
  assert.equal(report.summary, '2 of 3 required goals and 2 of 4 aims reached');
}

function checkPageTables() {
  const page = readFileSync('docs/performance.md', 'utf8');
  const written = withTables(page, () => 12_345);
  const withoutFigures = (text) => text.replaceAll(/(?<=\| )[\d.,]+(?= \|)/g, '');
  assert.equal(withoutFigures(written), withoutFigures(page), 'the page and page-tables.mjs have different tables');
  assert.match(written, /^\| BullMQ \| Yes \| 12,300 \| 12,300 \|$/m);
  for (const text of [page, readFileSync('README.md', 'utf8')]) {
    const charted = withChart(text, (_suite, name) => (name.includes('200') ? 12_345 : 987));
    assert.match(charted, /^  y-axis 0 --> 12300\n  bar \[987, 987, 987, 12300, 12300, 12300\]$/m);
  }

  const row = { suite: 'suite', name: 'load', mode: 'broker', ours: 1, yardstick: 'peer', yardstickValue: 2 };
  const figure = figuresOf([row, { ...row, yardstick: 'missing', yardstickValue: null }]);
  assert.deepEqual([figure('suite', 'load', 'broker'), figure('suite', 'load', 'peer')], [1, 2]);
  assert.throws(() => figure('suite', 'load', 'missing'), /has no result "load" for missing/);
}

const TINY_JOB_LOAD = ['--load', 'plain', '--engine', 'broker', '--scale', '0.002'];
const TINY_IN_FLIGHT_LOAD = ['--load', '8', '--scale', '0.02'];

export const benchChecks = [
  ['a result is judged against its required goal and its aim', checkVerdicts],
  ['the tables of the performance page are written from results', checkPageTables],
  ['every benchmark suite loads and is registered', checkSuitesLoad],
  ['every role that a suite starts exists', checkRoleNames],
  ['the release benchmark reports results', () => checkSuiteRuns('release', '--load', 'calls', '--scale', '0.05')],
  ['the jobs-in-flight benchmark reports results', () => checkSuiteRuns('jobs-in-flight', ...TINY_IN_FLIGHT_LOAD)],
  ['the events-in-flight benchmark reports results', () => checkSuiteRuns('events-in-flight', ...TINY_IN_FLIGHT_LOAD)],
  ['the job-operations benchmark reports results', () => checkSuiteRuns('job-operations', '--scale', '0.002')],
  ['the cold-start benchmark reports results', () => checkSuiteRuns('cold-start', '--scale', '0.1')],
  ['the everyday benchmark reports results', () => checkSuiteRuns('everyday', '--load', '200/s', '--scale', '0.02')],
  ['the cluster-boot benchmark reports results', () => checkSuiteRuns('cluster-boot')],
  ['the empty-jobs benchmark reports results', () => checkSuiteRuns('empty-jobs', ...TINY_JOB_LOAD)],
  ['the large-query benchmark reports results', () => checkSuiteRuns('sample-query-large', '--scale', '0.0005')],
];
