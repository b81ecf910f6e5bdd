// `npm run bench -- [--all | --documented | --jobs | --only NAME,...] [--json FILE] [--runs N]` measures Trunkline and its
// baselines alternately in one run: by default the headline set, with `--documented` the suites of docs/performance.md,
// with `--jobs` the job suites, with `--all` every suite. README.md describes the suites and their options.
// Each value is the median of the runs. Goals are ratios, because absolute numbers depend on the machine.
// For the suites on three nodes, `--peer-only` measures only Apache Kafka, and `--trace` prints
// librdkafka's log from a kill until the next acknowledged record.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { parseArgs } from 'node:util';
import { whyUnavailable } from '../upgrade/release.mjs';
import { machine, nowMs } from './lib/measure.mjs';
import { DOCUMENTED_FILE, Report } from './lib/report.mjs';
import { DEFAULT_FLUSH } from './lib/servers.mjs';
import { DOCUMENTED, HEADLINE, JOBS, suites } from './suites/index.mjs';

/** The slowest documented suite takes about seven minutes on two cores. */
const DOCUMENTED_SUITE_TIMEOUT_MS = 900_000;
const JOB_STORES = new Map(Object.entries({ on: [true], off: [false], both: [true, false] }));

const { values } = parseArgs({
  options: {
    all: { type: 'boolean', default: false },
    documented: { type: 'boolean', default: false },
    jobs: { type: 'boolean', default: false },
    json: { type: 'string' },
    only: { type: 'string' },
    runs: { type: 'string' },
    'peer-only': { type: 'boolean', default: false },
    'no-peer': { type: 'boolean', default: false },
    faults: { type: 'string' },
    'fault-seconds': { type: 'string' },
    'load-seconds': { type: 'string' },
    trace: { type: 'boolean', default: false },
    'job-store': { type: 'string' },
    engine: { type: 'string' },
    flush: { type: 'string' },
    against: { type: 'string' },
    systems: { type: 'string' },
    load: { type: 'string' },
    scale: { type: 'string', default: '1' },
    'all-peers': { type: 'boolean', default: false },
  },
});

function exitWithUsage(message) {
  console.error(message);
  process.exit(2);
}

const runs = Number(values.runs ?? 3);
if (!Number.isInteger(runs) || runs < 1 || runs > 100)
  exitWithUsage(`--runs must be an integer from 1 to 100, got ${values.runs}`);
const scale = Number(values.scale);
if (!(scale > 0 && scale <= 10)) exitWithUsage(`--scale must be above 0 and at most 10, got ${values.scale}`);
const jobStores = JOB_STORES.get(values['job-store']);
if (values['job-store'] !== undefined && jobStores === undefined)
  exitWithUsage(`--job-store must be on, off or both, got ${values['job-store']}`);
if (![undefined, 'broker', 'redis'].includes(values.engine))
  exitWithUsage(`--engine must be broker or redis, got ${values.engine}`);
if (![undefined, DEFAULT_FLUSH, 'os'].includes(values.flush))
  exitWithUsage(`--flush must be ${DEFAULT_FLUSH} or os, got ${values.flush}`);
if (values.against !== undefined && whyUnavailable(values.against) !== undefined)
  exitWithUsage(`--against must be a commit of this clone, got ${values.against}`);
const selectors = [values.all, values.jobs, values.documented || values.only !== undefined].filter(Boolean);
if (selectors.length > 1) exitWithUsage('--all and --jobs cannot be combined with each other, --documented or --only');
const candidates = Object.keys(values.documented ? DOCUMENTED : suites);
/** Whether the suites have the number of runs that the documented set gives them, and so a known duration. */
const isTimed = values.documented && values.runs === undefined;
const headline = selectors.length === 0;

function secondsOption(name) {
  if (values[name] === undefined) return undefined;
  const seconds = Number(values[name]);
  if (!(seconds >= 2 && seconds <= 3_600)) exitWithUsage(`--${name} must be from 2 to 3600, got ${values[name]}`);
  return seconds;
}

function suitesContaining(text) {
  const names = candidates.filter((name) => name.includes(text));
  if (names.length === 0) exitWithUsage(`--only ${text} matches no suite; the suites are ${candidates.join(', ')}`);
  return names;
}

function selectSuites() {
  if (values.only !== undefined) return [...new Set(values.only.split(',').flatMap(suitesContaining))];
  if (headline) return HEADLINE;
  return values.jobs ? JOBS : candidates;
}

const selected = selectSuites();
const runsOf = (name) => (['network', 'provider-limits'].includes(name) ? 1 : isTimed ? DOCUMENTED[name] : runs);
const options = {
  headline,
  documented: values.documented,
  peerOnly: values['peer-only'],
  noPeer: values['no-peer'],
  faults: values.faults,
  faultSeconds: secondsOption('fault-seconds'),
  loadSeconds: secondsOption('load-seconds'),
  trace: values.trace,
  scale,
  jobStores,
  engine: values.engine,
  flush: values.flush ?? (values.documented ? DEFAULT_FLUSH : 'os'),
  allPeers: values['all-peers'],
  against: values.against,
  systems: values.systems,
  load: values.load,
};
const hardware = machine();
const report = new Report();
const failed = [];
const secondsBySuite = {};
// A run of some documented suites must not overwrite the results of a whole run.
const jsonFile = values.json ?? (values.documented && values.only === undefined ? DOCUMENTED_FILE : undefined);

function saveResults() {
  if (jsonFile === undefined) return;
  const runsBySuite = Object.fromEntries(selected.map((name) => [name, runsOf(name)]));
  const results = { machine: hardware, runs, runsBySuite, secondsBySuite, scale, failed, rows: report.rows };
  mkdirSync(dirname(jsonFile), { recursive: true });
  writeFileSync(jsonFile, `${JSON.stringify(results, null, 2)}\n`);
}

/** Runs a suite in a process of its own, saves each row as it arrives, and returns whether the suite has finished. */
async function runSuite(name) {
  const argument = JSON.stringify({ name, runs: runsOf(name), options });
  const timeout = isTimed ? DOCUMENTED_SUITE_TIMEOUT_MS : undefined;
  const child = fork(new URL('run-suite.mjs', import.meta.url), [argument], { timeout });
  let isDone = false;
  child.on('message', (message) => {
    if (message === 'done') isDone = true;
    else report.rows.push({ suite: name, ...message });
    saveResults();
  });
  await once(child, 'close');
  if (child.killed) console.error(`${name} was stopped after ${timeout / 1e3} s`);
  return isDone;
}

console.log(
  `${hardware.cpu}, ${hardware.cores} cores, ${hardware.memoryGb} GB, Node ${hardware.node}, ${hardware.platform}\n`,
);
saveResults();
for (const name of selected) {
  console.log(`--- ${name}, median of ${runsOf(name)}`);
  const startedMs = nowMs();
  if (!(await runSuite(name))) {
    console.error(`failed: ${name}`);
    failed.push(name);
  }
  secondsBySuite[name] = Math.round((nowMs() - startedMs) / 1e3);
  saveResults();
}
if (headline) console.log('\nThis was the headline set; --all runs every suite.');
if (jsonFile !== undefined) console.log(`\nThe results are in ${jsonFile}.`);
console.log(`\n${report.summary} in ${Math.round(process.uptime())} s`);
if (failed.length > 0) console.error(`these suites failed: ${failed.join(', ')}`);
process.exit(failed.length === 0 ? 0 : 1);
