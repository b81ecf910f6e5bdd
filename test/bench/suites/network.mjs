// Stalls under silent network faults, on three nodes in network namespaces. The harness is in test/e2e/cluster/network.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { apacheKafkaJars } from '../../../libs/test-support/dist/apache-kafka-jars.js';
import { REPOSITORY, SourceTree } from '../../upgrade/release.mjs';
import { isAvailable } from '../lib/report.mjs';

const HARNESS = join(REPOSITORY, 'test/e2e/cluster/network');
/** Apache Kafka takes longer over each fault, so by default it gets one of each kind. */
const KAFKA_FAULTS = [
  'link:leader-peer,one-way:leader-to-controller,silent:leader,client-port:leader,controller-port:controller',
  'pause:leader,brief-pause:controller,client-cut:leader,kill:leader',
].join(',');
const FAULT_SECONDS = 18;

const longest = ({ longestMs }, ...kinds) => Math.max(...kinds.map((kind) => longestMs[kind])) / 1_000;
const longestAfter = ({ afterMs }) => Math.max(...Object.values(afterMs)) / 1_000;
const waitColumn = (title, ...kinds) => ({
  title,
  text: (outcome) => {
    if (kinds.every((kind) => outcome.unmeasured.includes(kind))) return 'all need the cut node';
    return kinds.some((kind) => outcome.stalled.includes(kind))
      ? `until it ends (${(outcome.lastedMs / 1_000).toFixed(0)} s)`
      : `${longest(outcome, ...kinds).toFixed(1)} s`;
  },
});
const COLUMNS = [
  { title: 'fault', text: ({ fault }) => fault },
  { title: 'before it', text: ({ baselineMs }) => `${(baselineMs / 1_000).toFixed(1)} s` },
  waitColumn('partition', 'write'),
  waitColumn('slowest send', 'publish', 'enqueue'),
  waitColumn('event', 'event'),
  waitColumn('job', 'job'),
  waitColumn('call', 'call'),
  { title: 'after it ends', text: (outcome) => `${longestAfter(outcome).toFixed(1)} s` },
  { title: 'last to resume', text: ({ lastToResume }) => lastToResume },
  { title: 'rejected', text: ({ errors }) => errors.length },
  { title: 'elections', text: ({ elections }) => elections },
  { title: 'ISR changes', text: ({ isrChanges }) => isrChanges },
];
const printRow = (cells) => console.log(`| ${cells.join(' | ')} |`);

/** Runs the harness once, and prints each fault's row when it is measured. */
async function measure(name, program, measurement) {
  const child = spawn(join(HARNESS, 'isolate.sh'), [process.execPath, program, JSON.stringify(measurement)], {
    cwd: REPOSITORY,
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const stop = () => child.kill('SIGTERM');
  process.once('exit', stop);
  const exited = once(child, 'exit').finally(() => process.off('exit', stop));
  const result = { outcomes: [] };
  for await (const line of createInterface({ input: child.stdout })) {
    const { outcome, ...rest } = JSON.parse(line);
    Object.assign(result, rest);
    if (outcome === undefined) continue;
    if (result.outcomes.push(outcome) === 1) {
      console.log(`\n${name}\n`);
      printRow(COLUMNS.map(({ title }) => title));
      printRow(COLUMNS.map(() => '---'));
    }
    printRow(COLUMNS.map(({ text }) => text(outcome)));
  }
  const [code] = await exited;
  if (code !== 0) throw new Error(`${name}: the harness exited with code ${code}`);
  return result;
}

function addWorstCases(report, outcomes) {
  const worst = (name, read, limit, aim) => {
    const ours = Math.max(...outcomes.map(read));
    const goal = { atMost: 1, ...(aim !== undefined && { aim: Number((aim / limit).toFixed(2)) }) };
    report.add({ name: `worst fault: ${name}`, unit: 's', ours, yardstickName: 'limit', yardstick: limit, goal });
  };
  worst('a partition acknowledges again', (outcome) => longest(outcome, 'write'), 10, 4);
  worst('sends, jobs and calls resume', (one) => longest(one, 'publish', 'enqueue', 'event', 'job', 'call'), 12, 5);
  worst('further stall after it ends', longestAfter, 2);
  report.add({ name: 'all faults: rejected', unit: 'sends', ours: outcomes.flatMap(({ errors }) => errors).length });
}

function addLoad(report, seconds, ours, kafka) {
  for (const [field, unit] of [
    ['perSecond', 'records/s'],
    ['elections', 'elections'],
    ['isrChanges', 'ISR changes'],
  ]) {
    // prettier-ignore
    const peer = kafka && { yardstickName: 'Apache Kafka', yardstick: kafka[field] };
    report.add({ name: `${seconds} s at full load`, unit, ours: ours?.[field], ...peer });
  }
}

/** Runs once, whatever `--runs` says: each figure is already the worst of thousands of operations. */
export async function networkSuite(report, _runs, { peerOnly, noPeer, faults, faultSeconds, loadSeconds }) {
  const sources = SourceTree.current();
  try {
    const program = await sources.bundle(join(HARNESS, 'measure.ts'));
    const shared = { faultSeconds: faultSeconds ?? FAULT_SECONDS, loadSeconds: loadSeconds ?? 0 };
    const ours = peerOnly ? undefined : await measure('Trunkline', program, { ...shared, faults: faults ?? 'all' });
    if (!isAvailable('network faults', ours?.unavailable)) return;
    const kafkaJars = apacheKafkaJars();
    const hasKafka = !noPeer && isAvailable('Apache Kafka', kafkaJars ? undefined : 'run npm run kafka:jars');
    const kafkaRun = { ...shared, kafkaJars, faults: faults ?? KAFKA_FAULTS };
    const kafka = hasKafka ? await measure('Apache Kafka', program, kafkaRun) : undefined;
    if (!isAvailable('network faults', kafka?.unavailable)) return;
    console.log('');
    if (ours?.outcomes.length > 0) addWorstCases(report, ours.outcomes);
    for (const outcome of peerOnly ? (kafka?.outcomes ?? []) : []) {
      const yardstick = longest(outcome, 'write');
      report.add({ name: `${outcome.fault}: partition stall`, unit: 's', yardstickName: 'Apache Kafka', yardstick });
    }
    if (shared.loadSeconds > 0) addLoad(report, shared.loadSeconds, ours?.load, kafka?.load);
  } finally {
    sources.close();
  }
}
