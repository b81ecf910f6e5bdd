// Calls between two Nest processes on one node, on three and on Redis, against each of Nest's own transports. Every
// system has its default settings, unless its name says otherwise. Each is warmed up once, and the systems then
// run alternately.
import { CALL_GOALS, CLUSTER_CALL_GOALS } from '../lib/goals.mjs';
import { createTopic } from '../lib/kafka-wire.mjs';
import { Role, median, scaled } from '../lib/measure.mjs';
import { isAvailable } from '../lib/report.mjs';
import {
  DEFAULT_FLUSH,
  freePort,
  startApacheKafka,
  startBroker,
  startNats,
  startRedis,
  startThreeNats,
  whyNoApacheKafka,
  whyNoNats,
  whyNoRedis,
} from '../lib/servers.mjs';
import { trunklineNodes } from '../lib/three-nodes.mjs';

/** The time limits keep a slow transport from taking minutes. */
const WARM_UP = [
  { count: 20_000, inFlight: 1, maxMs: 12_000 },
  { count: 100_000, inFlight: 64, maxMs: 12_000 },
];
const SEQUENTIAL = { count: 5_000, inFlight: 1, maxMs: 3_000 };
const CONCURRENT = { count: 100_000, inFlight: 64, maxMs: 2_000 };
const PACED = { count: 1_000, perSecond: 200 };

const trunkline = (mode, startServer, args) => ({
  name: `Trunkline on ${mode}`,
  mode,
  startServer,
  responder: (port) => new Role('library-server.mjs', { ...args, port, jobs: 0, warm: 0, concurrency: 50 }),
  caller: (port) => new Role('library-client.mjs', { ...args, port, workload: 'call' }),
});

async function startThreeNodes() {
  const nodes = await trunklineNodes();
  await nodes.start();
  return { port: [...nodes.ports.values()], stop: () => nodes.close() };
}

const ONE_NODE = trunkline('one node', () => startBroker(DEFAULT_FLUSH));
const THREE_NODES = trunkline('three nodes', startThreeNodes);
const UNRECORDED = trunkline('one node, record: false', ONE_NODE.startServer, { record: false });
const ON_REDIS = trunkline('Redis', startRedis, { system: 'redis' });
const ON_REDIS_GOALS = { p50: { aim: 1.3 } };

/** On a cluster, the responder connects to the first server and the caller to the last. */
function nestTransport(name, more) {
  const start = (role, port) => new Role('nest-transport.mjs', { transport: name.toLowerCase(), role, port });
  return {
    name: `Nest's ${name} transport`,
    responder: (port) => start('server', [port].flat().at(0)),
    caller: (port) => start('client', [port].flat().at(-1)),
    ...more,
  };
}

async function startKafkaWithTopics() {
  const kafka = await startApacheKafka({ 'group.initial.rebalance.delay.ms': '0' });
  for (const topic of ['echo', 'echo.reply']) await createTopic(kafka.port, topic);
  return kafka;
}

const REDIS_TRANSPORT = nestTransport('Redis', { startServer: startRedis, whyMissing: whyNoRedis, goals: CALL_GOALS });

const PEERS = [
  REDIS_TRANSPORT,
  nestTransport('NATS', { startServer: startNats, whyMissing: whyNoNats }),
  nestTransport('NATS', {
    name: "Nest's NATS transport, three servers",
    startServer: startThreeNats,
    whyMissing: whyNoNats,
    isCluster: true,
    goals: { pacedP50: { atMost: 1.1, aim: 0.8 } },
  }),
  // The caller connects directly to the responder.
  nestTransport('TCP', { startServer: async () => ({ port: await freePort(), stop() {} }) }),
  // The JVM and kafkajs use CPU while they are idle, which would disturb the others.
  nestTransport('Kafka', { startServer: startKafkaWithTopics, whyMissing: whyNoApacheKafka, runsAlone: true }),
];

const PACED_ROWS = [
  [`call p50, ${PACED.perSecond} a second`, 'µs', 'pacedP50'],
  [`call p99, ${PACED.perSecond} a second`, 'µs', 'pacedP99'],
];
const UNPACED_ROWS = [
  ['call p50, 1 in flight', 'µs', 'p50'],
  ['call p99, 1 in flight', 'µs', 'p99'],
  ['calls, 64 in flight', '1/s', 'perSecond'],
];

const scaledLoad = (load, options) => ({ ...load, count: scaled(load.count, options) });

/** Starts and warms up a system, adds its processes to `running`, and returns its caller. */
async function startSystem({ name, startServer, responder, caller }, running, options) {
  const server = await startServer();
  running.push(server);
  for (const start of [responder, caller]) {
    running.push(start(server.port));
    await running.at(-1).next();
  }
  const role = running.at(-1);
  for (const load of WARM_UP.map((each) => scaledLoad(each, options))) {
    const { count } = await role.request(load);
    if (count < load.count)
      console.log(`${name}: the warm-up with ${load.inFlight} in flight reached its time limit after ${count} calls`);
  }
  return role;
}

async function measureOnce(caller, options) {
  const run = (load) => caller.request(scaledLoad(load, options));
  const paced = options.documented ? {} : await run(PACED);
  const { p50, p99 } = await run(SEQUENTIAL);
  const { perSecond } = await run(CONCURRENT);
  return { pacedP50: paced.p50, pacedP99: paced.p99, p50, p99, perSecond };
}

/** Returns the results of each system's runs. */
async function measure(systems, runs, options) {
  const running = [];
  const callers = new Map();
  const results = new Map(systems.map((system) => [system, []]));
  try {
    for (const system of systems) callers.set(system, await startSystem(system, running, options));
    for (let run = 0; run < runs; run++) {
      for (const system of run % 2 === 0 ? systems : systems.toReversed())
        results.get(system).push(await measureOnce(callers.get(system), options));
    }
    return results;
  } finally {
    for (const each of running.toReversed()) await each.stop();
  }
}

/** `comparisons` lists each Trunkline system with a yardstick, and the goals by field. */
function addRows(report, results, comparisons, { documented }) {
  for (const [name, unit, field] of documented ? UNPACED_ROWS : [...PACED_ROWS, ...UNPACED_ROWS]) {
    const medianOf = (system) => median(results.get(system).map((result) => result[field]));
    for (const { ours, peer, goals } of comparisons) {
      const yardstick = { yardstickName: peer.name, yardstick: medianOf(peer), goal: goals?.[field] };
      report.add({ name, mode: ours.mode, unit, ours: medianOf(ours), ...yardstick });
    }
  }
}

const comparisonWith = (peer) => ({ ours: peer.isCluster ? THREE_NODES : ONE_NODE, peer, goals: peer.goals });

/** The comparisons with the peers that run alternately with Trunkline. The documented set has no clusters. */
function sharedComparisons(peers, { headline, documented }) {
  const comparisons = [{ ours: THREE_NODES, peer: ONE_NODE, goals: CLUSTER_CALL_GOALS }, ...peers.map(comparisonWith)];
  if (headline) return comparisons;
  comparisons.push({ ours: UNRECORDED, peer: ONE_NODE });
  if (peers.includes(REDIS_TRANSPORT))
    comparisons.push({ ours: ON_REDIS, peer: REDIS_TRANSPORT, goals: ON_REDIS_GOALS });
  return comparisons.filter(({ ours }) => !documented || ours !== THREE_NODES);
}

/** Each system takes up to a minute, so the headline set has only the broker and Nest's Redis transport. */
export async function callsSuite(report, runs, options) {
  const selected = options.headline ? [REDIS_TRANSPORT] : PEERS;
  const peers = selected.filter(({ name, whyMissing }) => isAvailable(name, whyMissing?.()));
  const together = peers.filter(({ runsAlone }) => !runsAlone);
  const comparisons = sharedComparisons(together, options);
  const systems = new Set(comparisons.flatMap(({ ours, peer }) => [ours, peer]));
  const results = await measure([...systems], runs, options);
  addRows(report, results, comparisons, options);
  for (const peer of peers.filter(({ runsAlone }) => runsAlone)) {
    results.set(peer, (await measure([peer], runs, options)).get(peer));
    addRows(report, results, [comparisonWith(peer)], options);
  }
}

/** The same controller and `ClientProxy.send`, on Nest's Redis transport and on the broker with `replaces`. */
export async function transportSuite(report, runs, options) {
  const peer = REDIS_TRANSPORT;
  if (!isAvailable(peer.name, whyNoRedis())) return;
  const ours = nestTransport('Trunkline', {
    name: 'trunkline/transport',
    mode: 'ClientProxy.send',
    startServer: ONE_NODE.startServer,
  });
  const goals = { p50: { atMost: 1, aim: 0.75 }, perSecond: { atLeast: 1.2, aim: 2 } };
  addRows(report, await measure([ours, peer], runs, options), [{ ours, peer, goals }], options);
}
