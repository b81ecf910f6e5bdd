// An application with events, dozens of queues and a schedule, bundled with either version. It runs on `embedded()` if it
// is given a data directory, and reports every handler call.
import { Bus, every, json, nodeClock, nodeRandom, queue, stderrLogger, topic } from 'trunkline/bus';
import { embedded } from 'trunkline/embedded';
import { kafka } from 'trunkline/kafka';
import { serveCommands } from '../rolling/serve-commands.mjs';

const { dataDir, address, brokers, queues } = JSON.parse(process.argv[2]);
const engine = dataDir === undefined ? kafka({ brokers }) : embedded({ dataDir, listeners: `PLAINTEXT://${address}` });
const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom, logger: stderrLogger('error') });
const Orders = topic('orders', json());
const contracts = new Map(queues.map((name) => [name, queue(name, json(), { tracked: true, result: json() })]));
const report = (kind, id) => void process.send({ record: { kind, id } });

function work(name) {
  return bus.work(contracts.get(name), ({ id }) => {
    report('job', id);
    return { done: id };
  });
}

serveCommands({
  start: () => bus.start(),
  subscribe: () => bus.subscribe(Orders, ({ id }) => report('event', id)).ready(),
  work: (names) => Promise.all(names.map((name) => work(name).ready())).then(() => {}),
  schedule: () => bus.schedule('report', every(1_000), ({ atMs }) => report('tick', atMs)).ready(),
  publish: (id) => bus.publish(Orders, { id }, { key: id }).then(() => {}),
  enqueue: (name, id, options) => bus.enqueue(contracts.get(name), { id }, { id, ...options }).then(() => {}),
  status: (name, id) => bus.job(contracts.get(name), id).status(),
  result: (name, id) => bus.job(contracts.get(name), id).result({ timeoutMs: 60_000 }),
  runNow: (name, id) => bus.job(contracts.get(name), id).runNow(),
  drain: () => bus.drain(10_000),
});
