// `npm run bench -- [--json FILE] [--only NAME] [--runs N]` measures Trunkline and its baselines alternately in one
// run. Each value is the median of the runs. Goals are ratios, because absolute numbers depend on the machine.
// For the cluster suites, `--peer-only` measures only Apache Kafka, and `--trace` prints the logs of the nodes and the
// client from a kill until the next acknowledged record.
import { writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { machine } from './lib/measure.mjs';
import { Report } from './lib/report.mjs';
import { suites } from './suites/index.mjs';

const { values } = parseArgs({
  options: {
    json: { type: 'string' },
    only: { type: 'string' },
    runs: { type: 'string', default: '3' },
    'peer-only': { type: 'boolean', default: false },
    trace: { type: 'boolean', default: false },
  },
});
// Exiting runs the 'exit' handlers, which kill the child processes and remove their directories.
for (const [signal, code] of Object.entries({ SIGINT: 130, SIGTERM: 143 }))
  process.on(signal, () => process.exit(code));
const runs = Number(values.runs);
if (!Number.isInteger(runs) || runs < 1 || runs > 100) {
  console.error(`--runs must be an integer from 1 to 100, got ${values.runs}`);
  process.exit(2);
}
const selected = Object.entries(suites).filter(([name]) => values.only === undefined || name.includes(values.only));
if (selected.length === 0) {
  console.error(`--only ${values.only} matches no suite; the suites are ${Object.keys(suites).join(', ')}`);
  process.exit(2);
}
const hardware = machine();
console.log(
  `${hardware.cpu}, ${hardware.cores} cores, ${hardware.memoryGb} GB, Node ${hardware.node}, ${hardware.platform}; median of ${runs} runs\n`,
);
const report = new Report();
for (const [name, suite] of selected) {
  console.log(`--- ${name}`);
  await suite(report, runs, { peerOnly: values['peer-only'], trace: values.trace });
}
if (values.json !== undefined)
  writeFileSync(values.json, `${JSON.stringify({ machine: hardware, runs, rows: report.rows }, null, 2)}\n`);
const withGoal = report.rows.filter(({ reached }) => reached !== null);
console.log(`\n${withGoal.filter(({ reached }) => reached).length} of ${withGoal.length} goals reached`);
process.exit(0);
