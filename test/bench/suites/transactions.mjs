// Transactions on Trunkline's broker against Apache Kafka, and transactional handlers against the released commit. The
// servers are warmed up, and stay up for all runs.
import { fileURLToPath } from 'node:url';
import { LAST_RELEASE, SourceTree, whyUnavailable } from '../../upgrade/release.mjs';
import { RELEASE_GOAL } from '../lib/goals.mjs';
import { median, runRole, scaled } from '../lib/measure.mjs';
import { hasApacheKafka, startApacheKafka, startBroker } from '../lib/servers.mjs';

const TRANSFORM = { recordsPerTransaction: 10, warmMs: 1_000, measureMs: 1_500 };
/** Several clients at a time reach the JVM's compilation thresholds sooner. */
const WARM_UP = { clients: 4, brokerMs: 4_000, kafkaMs: 30_000 };
const HANDLER = { warmMs: 1_000, measureMs: 2_000 };
/** Each backlog lasts for about the measured time or longer. */
const BACKLOG = 60_000;
const HANDLER_ROLE = fileURLToPath(new URL('../roles/transactional-handler.mjs', import.meta.url));

/** Runs the measurements in turns, alternating their order, and returns the median rate of each. */
async function medianRates(runs, measurements) {
  const rates = measurements.map(() => []);
  for (let run = 0; run < runs; run++) {
    const order = [...measurements.keys()];
    for (const index of run % 2 === 0 ? order : order.toReversed())
      rates[index].push((await measurements[index](`bench-${index}-${run}`)).perSecond);
  }
  return rates.map(median);
}

function warmUp({ port }, measureMs) {
  const transform = (_, index) => runRole('transform.mjs', { port, name: `warm-up-${index}`, ...TRANSFORM, measureMs });
  return Promise.all(Array.from({ length: WARM_UP.clients }, transform));
}

async function compareBrokers(report, runs, kafka, options) {
  const brokers = [await startBroker('os'), await startBroker('group-commit')];
  try {
    for (const broker of brokers) await warmUp(broker, scaled(WARM_UP.brokerMs, options));
    const transform =
      ({ port }) =>
      (name) =>
        runRole('transform.mjs', { port, name, ...TRANSFORM });
    const [os, flushed, yardstick] = await medianRates(runs, [...brokers, ...(kafka ? [kafka] : [])].map(transform));
    const row = {
      name: 'consume-transform-produce, same client',
      unit: 'transactions/s',
      yardstickName: 'Apache Kafka',
      yardstick,
    };
    report.add({ ...row, mode: 'os', ours: os, goal: { atLeast: 0.8, aim: 2 } });
    report.add({ ...row, mode: 'group-commit', ours: flushed });
  } finally {
    for (const broker of brokers) await broker.stop();
  }
}

async function compareReleases(report, runs, { port }) {
  const trees = { current: SourceTree.current(), released: SourceTree.released() };
  try {
    const measurements = [];
    for (const tree of Object.values(trees)) {
      const program = await tree.bundle(HANDLER_ROLE);
      measurements.push((name) => runRole(program, { port, name, backlog: BACKLOG, ...HANDLER }));
    }
    const [ours, yardstick] = await medianRates(runs, measurements);
    const row = { name: 'transactional handler, 4 partitions', mode: 'Apache Kafka', unit: 'messages/s' };
    report.add({ ...row, ours, yardstickName: LAST_RELEASE, yardstick, goal: RELEASE_GOAL });
  } finally {
    for (const tree of Object.values(trees)) tree.close();
  }
}

export async function transactionsSuite(report, runs, options) {
  const kafka = hasApacheKafka() ? await startApacheKafka() : undefined;
  try {
    if (kafka) await warmUp(kafka, scaled(WARM_UP.kafkaMs, options));
    await compareBrokers(report, runs, kafka, options);
    const reason = kafka === undefined ? 'Apache Kafka is missing (npm run kafka:jars)' : whyUnavailable();
    if (reason === undefined) await compareReleases(report, runs, kafka);
    else console.log(`left out: transactional handlers: ${reason}`);
  } finally {
    await kafka?.stop();
  }
}
