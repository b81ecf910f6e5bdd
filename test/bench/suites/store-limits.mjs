// The broker's job store at its limits: much output in a small heap, and a very large backlog.
import { setTimeout as sleep } from 'node:timers/promises';
import { json, queue } from '@trunkline/bus';
import { KafkaClient } from '@trunkline/kafka-client';
import { silentLogger } from '@trunkline/kernel';
import { NodeNetwork, crc32c, nodeClock, nodeRandom } from '@trunkline/platform';
import { againstLimit, againstTenth, compareJobs } from '../lib/compare-jobs.mjs';
import { createBus } from '../lib/create-bus.mjs';
import { median, nowMs, scaled, timeOperations } from '../lib/measure.mjs';
import { withProbedBroker } from '../lib/probed-broker.mjs';
import { DEFAULT_FLUSH } from '../lib/servers.mjs';

const ITEMS = 2_000;
const RETENTION_CHECK_MS = 5_000;
const ORDERS = ['id', 'oldest', 'newest'];
const Chat = queue('bench.chat', json(), { tracked: true, output: json() });
const Backlog = queue('bench.backlog', json(), { tracked: true });

async function withBus({ port }, use) {
  const bus = createBus({ port });
  try {
    await bus.start();
    return await use(bus);
  } finally {
    await bus.close();
  }
}

function compare(report, runs, options, title, rows, measure) {
  const named = rows.map((row) => ({ against: [], ...row, name: `${title}: ${row.name}` }));
  return compareJobs(report, runs, options, {
    rows: named,
    engines: ['broker'],
    brokers: [{ flush: DEFAULT_FLUSH }],
    peers: [],
    measure,
  });
}

function stream(bus, jobs) {
  bus.work(Chat, (_, message) => Promise.all(Array.from({ length: ITEMS }, (_item, at) => message.emit(`word ${at}`))));
  return timeOperations(jobs, 16, async (index) => {
    await bus.enqueue(Chat, {}, { id: `${index}` });
    await bus.job(Chat, `${index}`).result();
  });
}

function replay(bus, jobs) {
  return timeOperations(jobs, 16, async (index) => {
    let count = 0;
    for await (const { type, value } of bus.job(Chat, `${index}`).watch()) {
      if (type === 'output' && value !== `word ${count++}`) throw new Error(`job ${index} has a wrong item: ${value}`);
    }
    if (count !== ITEMS) throw new Error(`job ${index} has replayed ${count} of ${ITEMS} items`);
  });
}

export function storeOutputSuite(report, runs, options) {
  const jobs = scaled(10_000, options);
  const rows = [
    { name: 'running them', unit: 'jobs/s', field: 'streamed' },
    { name: 'replaying all after a restart', unit: 'jobs/s', field: 'replayed' },
  ];
  return compare(report, runs, options, `${jobs.toLocaleString('en')} jobs of 2,000 items in 256 MB`, rows, () =>
    withProbedBroker({ heapMb: 256 }, async (broker) => {
      const { perSecond: streamed } = await withBus(broker, (bus) => stream(bus, jobs));
      await broker.restart();
      return { streamed, replayed: (await withBus(broker, (bus) => replay(bus, jobs))).perSecond };
    }),
  );
}

const fill = (bus, jobs) => timeOperations(jobs, 4_000, () => bus.enqueue(Backlog, 0));

/** Each retention check then has to find the records that are still needed. */
async function expireSegments({ port }) {
  const ports = { network: new NodeNetwork(), clock: nodeClock, random: nodeRandom, crc32c, logger: silentLogger };
  const client = new KafkaClient({ bootstrap: `127.0.0.1:${port}` }, ports);
  try {
    (await client.admin().configs.alter([{ type: 'topic', name: Backlog.name, set: { 'retention.ms': '1' } }])).check();
  } finally {
    await client.close();
  }
}

export function storeStallsSuite(report, runs, options) {
  const jobs = scaled(10_000_000, options);
  const rows = ['filling', 'restart', 'retention'].map((field) => ({
    name: `longest stall, ${field}`,
    unit: 'ms',
    field,
    against: [againstLimit(500, 100)],
  }));
  const settings = { 'log.retention.check.interval.ms': RETENTION_CHECK_MS };
  return compare(report, runs, options, `${jobs.toLocaleString('en')} waiting jobs`, rows, () =>
    withProbedBroker({ heapMb: 4_096, settings }, async (broker) => {
      await broker.takeStallMs(); // Loading the modules is not a stall of a serving broker.
      await withBus(broker, (bus) => fill(bus, jobs));
      const filling = await broker.takeStallMs();
      await broker.restart();
      await broker.takeStallMs();
      const { waiting } = await withBus(broker, (bus) => bus.jobs(Backlog).counts());
      if (waiting !== jobs) throw new Error(`${waiting} of ${jobs} jobs are waiting after the restart`);
      const restart = await broker.takeStallMs();
      await expireSegments(broker);
      await sleep(3 * RETENTION_CHECK_MS);
      return { filling, restart, retention: await broker.takeStallMs() };
    }),
  );
}

/** The median time of the first 50 pages in each order. The queue changes before each page. */
async function timePages(bus) {
  const result = {};
  for (const order of ORDERS) {
    const times = [];
    for (let cursor; times.length < 50;) {
      await bus.enqueue(Backlog, 0);
      const startedMs = nowMs();
      ({ cursor } = await bus.jobs(Backlog).list({ order, cursor }));
      times.push(nowMs() - startedMs);
    }
    result[order] = median(times);
  }
  return result;
}

export function storeListSuite(report, runs, options) {
  const jobs = 10 * scaled(100_000, options);
  const rows = ORDERS.map((field) => ({
    name: `a page of list, order ${field}`,
    unit: 'ms',
    field,
    against: [againstTenth({ atMost: 2, aim: 1 })],
  }));
  const measure = (count) =>
    withProbedBroker({ heapMb: 1_024 }, (broker) =>
      withBus(broker, (bus) => fill(bus, count).then(() => timePages(bus))),
    );
  return compare(report, runs, options, `${jobs.toLocaleString('en')} waiting jobs`, rows, async () => ({
    ...(await measure(jobs)),
    tenth: await measure(jobs / 10),
  }));
}
