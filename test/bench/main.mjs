// `npm run bench -- [--all | --documented | --only NAME] [--json FILE] [--runs N]` measures Trunkline and its baselines alternately in
// one run: by default the headline set, with `--documented` the suites of docs/performance.md, with `--all` every suite.
// Each value is the median of the runs. Goals are ratios, because absolute numbers depend on the machine.
// For the suites on three nodes, `--peer-only` measures only Apache Kafka, and `--trace` prints the logs of the nodes and the
// client from a kill until the next acknowledged record.
import { writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { machine } from './lib/measure.mjs';
import { Report } from './lib/report.mjs';
import { DOCUMENTED, HEADLINE, suites } from './suites/index.mjs';

const { values } = parseArgs({
  options: {
    all: { type: 'boolean', default: false },
    documented: { type: 'boolean', default: false },
    json: { type: 'string' },
    only: { type: 'string' },
    runs: { type: 'string' },
    'peer-only': { type: 'boolean', default: false },
    trace: { type: 'boolean', default: false },
  },
});
// Exiting runs the 'exit' handlers, which kill the child processes and remove their directories.
for (const [signal, code] of Object.entries({ SIGINT: 130, SIGTERM: 143 }))
  process.on(signal, () => process.exit(code));
process.setMaxListeners(50); // Each child process has an 'exit' handler.
const runs = Number(values.runs ?? 3);
if (!Number.isInteger(runs) || runs < 1 || runs > 100) {
  console.error(`--runs must be an integer from 1 to 100, got ${values.runs}`);
  process.exit(2);
}
const selectors = [values.all, values.documented, values.only !== undefined].filter(Boolean);
if (selectors.length > 1) {
  console.error('--all, --documented and --only cannot be combined');
  process.exit(2);
}
const headline = selectors.length === 0;
const candidates = headline ? HEADLINE : Object.keys(values.documented ? DOCUMENTED : suites);
const selected = candidates.filter((name) => name.includes(values.only ?? ''));
const runsOf = (name) => (values.documented && values.runs === undefined ? DOCUMENTED[name] : runs);
if (selected.length === 0) {
  console.error(`--only ${values.only} matches no suite; the suites are ${Object.keys(suites).join(', ')}`);
  process.exit(2);
}
const hardware = machine();
console.log(
  `${hardware.cpu}, ${hardware.cores} cores, ${hardware.memoryGb} GB, Node ${hardware.node}, ${hardware.platform}\n`,
);
const report = new Report();
for (const name of selected) {
  console.log(`--- ${name}, median of ${runsOf(name)}`);
  await suites[name](report, runsOf(name), { headline, peerOnly: values['peer-only'], trace: values.trace });
}
if (values.json !== undefined) {
  const runsBySuite = Object.fromEntries(selected.map((name) => [name, runsOf(name)]));
  const results = { machine: hardware, runs, runsBySuite, rows: report.rows };
  writeFileSync(values.json, `${JSON.stringify(results, null, 2)}\n`);
}
if (headline) console.log('\nThis was the headline set; --all runs every suite.');
console.log(`\n${report.summary} in ${Math.round(process.uptime())} s`);
process.exit(0);
