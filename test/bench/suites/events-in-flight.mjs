// Events between two processes with 1, 8 and 200 sends in flight, against Nest's durable transports and NATS JetStream.
import { RELEASE_GOAL } from '../lib/goals.mjs';
import { reportLoad, selectLoads, startSystem, trunklineSystems } from '../lib/in-flight.mjs';
import { createTopic } from '../lib/kafka-wire.mjs';
import { nowMs, scaled } from '../lib/measure.mjs';
import { startRabbitMq, whyNoRabbitMq } from '../lib/rabbitmq.mjs';
import { startApacheKafka, startJetStream, whyNoApacheKafka, whyNoNats } from '../lib/servers.mjs';

/** The systems differ too much for rounds of one size, so each sends for this long, unless it reaches the count. */
const ROUND = { maxMs: 2_000, count: 500_000 };
const WARM_UP_MS = 4_000;
const OURS = trunklineSystems('events');

async function startKafkaWithTopic() {
  const kafka = await startApacheKafka({ 'group.initial.rebalance.delay.ms': '0' });
  await createTopic(kafka.port, 'bench');
  return kafka;
}

const nestTransport = (transport) => ({ program: () => 'in-flight/nest-transport.mjs', args: { transport } });

const SYSTEMS = {
  ...OURS,
  kafka: {
    name: "Nest's Kafka transport",
    ...nestTransport('KAFKA'),
    startServer: startKafkaWithTopic,
    whyMissing: whyNoApacheKafka,
    warmUpMs: 30_000,
  },
  rabbitmq: {
    name: "Nest's RabbitMQ transport",
    ...nestTransport('RMQ'),
    startServer: startRabbitMq,
    whyMissing: whyNoRabbitMq,
  },
  jetstream: {
    name: 'NATS JetStream',
    program: () => 'in-flight/jetstream.mjs',
    startServer: startJetStream,
    whyMissing: whyNoNats,
  },
};

/** @type {import('../lib/in-flight.mjs').Load[]} */
const LOADS = [1, 8, 200].map((inFlight) => ({
  inFlight,
  ...ROUND,
  comparisons: Object.keys(OURS).flatMap((ours) => [
    ...['kafka', 'rabbitmq'].map((peer) => [ours, peer, inFlight === 1 ? { aimAtLeast: 1 } : { atLeast: 1 }]),
    [ours, 'jetstream', { aimAtLeast: 1 }],
  ]),
}));

/** The systems and loads that compare each engine with itself in another commit. */
function againstCommit({ against, engine }) {
  const systems = { ...OURS };
  for (const [key, system] of Object.entries(trunklineSystems('events', against)))
    systems[`released-${key}`] = { ...system, name: `${against}, ${system.name}` };
  const engines = engine === undefined ? ['broker', 'redis'] : [engine];
  const comparisons = engines.map((key) => [key, `released-${key}`, RELEASE_GOAL]);
  return { systems, loads: LOADS.map((load) => ({ ...load, comparisons })) };
}

/** Starts and warms up these systems, runs them alternately, and adds their results to each load's `rounds`. */
async function measure(systems, keys, loads, runs, options) {
  const running = new Map();
  for (const key of keys) {
    running.set(key, await startSystem(systems[key]));
    const untilMs = nowMs() + scaled(systems[key].warmUpMs ?? WARM_UP_MS, options);
    while (nowMs() < untilMs) await running.get(key).round(loads[0]);
  }
  for (const load of loads) {
    for (const key of keys) await running.get(key).round(load);
    for (let run = 0; run < runs; run++) {
      for (const key of run % 2 === 0 ? keys : keys.toReversed())
        load.rounds.get(key).push(await running.get(key).round(load));
    }
  }
  for (const system of running.values()) await system.stop();
}

/** @type {(report: object, runs: number, options: object) => Promise<void>} */
export async function eventsInFlightSuite(report, runs, options) {
  const { systems, loads: all } = options.against ? againstCommit(options) : { systems: SYSTEMS, loads: LOADS };
  const loads = selectLoads(all, systems, options).map((load) => ({
    ...load,
    maxMs: scaled(load.maxMs, options),
    rounds: new Map(load.keys.map((key) => [key, []])),
  }));
  // The JVM and kafkajs use CPU while they are idle, which would disturb the others.
  for (const keys of Map.groupBy(loads[0].keys, (key) => key === 'kafka').values())
    await measure(systems, keys, loads, runs, options);
  for (const load of loads) reportLoad(report, 'events', systems, load, load.rounds);
}
