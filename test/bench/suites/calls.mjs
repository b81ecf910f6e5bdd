// Calls between two Nest processes, against each of Nest's own transports. The loads are those of `library-steady`,
// which starts new processes for every run. Here each system is warmed up once, and the systems then take turns.
import { CALL_GOALS } from '../lib/goals.mjs';
import { createTopic } from '../lib/kafka-wire.mjs';
import { Role, median } from '../lib/measure.mjs';
import { isAvailable } from '../lib/report.mjs';
import {
  freePort,
  startApacheKafka,
  startBroker,
  startNats,
  startRedis,
  whyNoApacheKafka,
  whyNoNats,
  whyNoRedis,
} from '../lib/servers.mjs';

/** The time limits keep a slow transport from taking minutes. */
const WARM_UP = [
  { count: 20_000, inFlight: 1, maxMs: 12_000 },
  { count: 100_000, inFlight: 64, maxMs: 12_000 },
];
const SEQUENTIAL = { count: 5_000, inFlight: 1, maxMs: 3_000 };
const CONCURRENT = { count: 100_000, inFlight: 64, maxMs: 2_000 };

const TRUNKLINE = {
  name: 'Trunkline',
  startServer: () => startBroker('os', { 'num.partitions': 4 }),
  responder: (port) => new Role('library-server.mjs', { port, jobs: 0, warm: 0, concurrency: 50 }),
  caller: (port) => new Role('library-client.mjs', { port, workload: 'call' }),
};

const nestTransport = (name, more) => ({
  name: `Nest's ${name} transport`,
  responder: (port) => new Role('nest-transport.mjs', { transport: name.toLowerCase(), role: 'server', port }),
  caller: (port) => new Role('nest-transport.mjs', { transport: name.toLowerCase(), role: 'client', port }),
  ...more,
});

async function startKafkaWithTopics() {
  const kafka = await startApacheKafka({ 'group.initial.rebalance.delay.ms': '0' });
  for (const topic of ['echo', 'echo.reply']) await createTopic(kafka.port, topic);
  return kafka;
}

const PEERS = [
  nestTransport('Redis', { startServer: startRedis, whyMissing: whyNoRedis, goals: CALL_GOALS }),
  nestTransport('NATS', { startServer: startNats, whyMissing: whyNoNats }),
  // The caller connects directly to the responder.
  nestTransport('TCP', { startServer: async () => ({ port: await freePort(), stop() {} }) }),
  // The JVM and kafkajs use CPU while they are idle, which would disturb the others.
  nestTransport('Kafka', { startServer: startKafkaWithTopics, whyMissing: whyNoApacheKafka, runsAlone: true }),
];

const ROWS = [
  ['call p50, 1 in flight', 'µs', 'p50'],
  ['call p99, 1 in flight', 'µs', 'p99'],
  ['calls, 64 in flight', '1/s', 'perSecond'],
];

/** Starts and warms up a system, adds its processes to `running`, and returns its caller. */
async function startSystem({ name, startServer, responder, caller }, running) {
  const server = await startServer();
  running.push(server);
  for (const start of [responder, caller]) {
    running.push(start(server.port));
    await running.at(-1).next();
  }
  const role = running.at(-1);
  for (const load of WARM_UP) {
    const { count } = await role.request(load);
    if (count < load.count)
      console.log(`${name}: the warm-up with ${load.inFlight} in flight reached its time limit after ${count} calls`);
  }
  return role;
}

/** Returns the results of each system's runs. */
async function measure(systems, runs) {
  const running = [];
  const callers = new Map();
  const results = new Map(systems.map((system) => [system, []]));
  try {
    for (const system of systems) callers.set(system, await startSystem(system, running));
    for (let run = 0; run < runs; run++) {
      for (const system of run % 2 === 0 ? systems : systems.toReversed()) {
        const { p50, p99 } = await callers.get(system).request(SEQUENTIAL);
        const { perSecond } = await callers.get(system).request(CONCURRENT);
        results.get(system).push({ p50, p99, perSecond });
      }
    }
    return results;
  } finally {
    for (const each of running.toReversed()) await each.stop();
  }
}

/** Each peer takes up to a minute, so the headline set has only the one that the goals refer to. */
export async function callsSuite(report, runs, { headline }) {
  const selected = PEERS.filter(({ goals }) => !headline || goals !== undefined);
  const peers = selected.filter(({ name, whyMissing }) => isAvailable(name, whyMissing?.()));
  const results = await measure([TRUNKLINE, ...peers.filter(({ runsAlone }) => !runsAlone)], runs);
  for (const peer of peers) if (peer.runsAlone) results.set(peer, (await measure([peer], runs)).get(peer));
  for (const [name, unit, field] of ROWS) {
    const medianOf = (system) => median(results.get(system).map((result) => result[field]));
    const row = { name, mode: 'os', unit, ours: medianOf(TRUNKLINE) };
    for (const peer of peers)
      report.add({ ...row, yardstickName: peer.name, yardstick: medianOf(peer), goal: peer.goals?.[field] });
  }
}
