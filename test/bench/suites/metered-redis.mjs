// Counts what a metered Redis bills for an idle app: its bytes, and its commands without a console, with an unopened one, and
// with one that is scraped.
import { connect } from 'node:net';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { Logger } from '@nestjs/common';
import { ServerRedis } from '@nestjs/microservices';
import { Bus, call, cron, json, queue, topic } from '@trunkline/bus';
import { startConsoleServer } from '@trunkline/console';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { Queue, Worker } from 'bullmq';
import { Redis } from 'ioredis';
import { Registry } from 'prom-client';
import { createBus, createEngine, internalsOf } from '../lib/create-bus.mjs';
import { scaled } from '../lib/measure.mjs';
import { hasRedis, startRedis } from '../lib/servers.mjs';

const names = (kind, count) => Array.from({ length: count }, (_, index) => `${kind}${index}`);
const [TOPICS, QUEUES, CALLS, SCHEDULES] = [
  names('topic', 10),
  names('queue', 10),
  names('call', 5),
  names('schedule', 3),
];
const YEARLY = '0 3 1 6 *';
/** By then the announcements have slowed down, and the console has taken its first sample. */
const SETTLE_MS = 28_000;
/** A multiple of the periods of announcements, their contracts and the console's samples. */
const IDLE_MS = 80_000;
const SCRAPE_MS = 15_000;
/** Also a multiple of the two scrapes that share a sample. */
const SCRAPED_MS = 120_000;

const handle = async () => {};

async function startApp({ port, own }) {
  const bus = own(createBus({ system: 'redis', port }));
  for (const name of TOPICS) bus.subscribe(topic(name, json()), handle);
  for (const name of QUEUES) bus.work(queue(name, json(), { tracked: true, result: json() }), handle);
  for (const name of CALLS) bus.respond(call(name, { request: json(), reply: json() }), handle);
  for (const name of SCHEDULES) bus.schedule(name, cron(YEARLY), handle);
  await bus.start();
  return bus;
}

async function startPeerApp({ port, own }) {
  const connection = { host: '127.0.0.1', port };
  const queues = QUEUES.map((name) => own(new Queue(name, { connection })));
  for (const name of SCHEDULES) await queues.at(-1).upsertJobScheduler(name, { pattern: YEARLY });
  for (const name of QUEUES) await own(new Worker(name, handle, { connection, concurrency: 16 })).waitUntilReady();
  Logger.overrideLogger(['error']);
  const transport = own(new ServerRedis(connection));
  for (const name of [...TOPICS, ...CALLS]) transport.addHandler(name, () => handle(), TOPICS.includes(name));
  await new Promise((resolve, reject) => void transport.listen((error) => (error ? reject(error) : resolve())));
}

async function serveConsole({ own }, bus, registries = []) {
  own(await startConsoleServer({ bus, engine: internalsOf(bus).connection.engine, port: 0, registries }));
}

async function startWithMountedConsole(site) {
  await serveConsole(site, await startApp(site));
}

/** The console has a bus and connections of its own, as `trunkline console` does. */
async function startWithSeparateConsole(site, registries) {
  await startApp(site);
  const engine = createEngine({ system: 'redis', port: site.port });
  const bus = site.own(
    new Bus({ service: 'console', engine, clock: nodeClock, random: nodeRandom, announcements: false }),
  );
  await bus.start();
  await serveConsole(site, bus, registries);
}

async function startWithScrapedConsole(site) {
  const registry = new Registry();
  await startWithSeparateConsole(site, [registry]);
  const timer = setInterval(() => void registry.metrics(), SCRAPE_MS);
  site.own({ close: () => clearInterval(timer) });
}

async function countKilobytes(client, durationMs) {
  await client.config('RESETSTAT');
  await sleep(durationMs);
  const counts = (await client.info('stats')).matchAll(/total_net_(?:in|out)put_bytes:(\d+)/g);
  return [...counts].reduce((sum, [, bytes]) => sum + Number(bytes) / 1_000, 0);
}

/** A script counts as one command. */
async function countCommands({ options: { host, port } }, durationMs) {
  // The monitor of ioredis throws if the first command arrives together with the reply to MONITOR.
  const monitor = connect(port, host);
  monitor.write('MONITOR\r\n');
  let commands = 0;
  createInterface(monitor).on('line', (line) => (commands += Number(/^\+[\d.]+ \[\d+ (?!lua\])/.test(line))));
  await sleep(durationMs);
  monitor.destroy();
  return commands;
}

async function perMinute(count, start, options, measuredMs = IDLE_MS) {
  const server = await startRedis();
  const client = new Redis({ host: '127.0.0.1', port: server.port });
  const owned = [];
  try {
    await start({ port: server.port, own: (closable) => owned[owned.push(closable) - 1] });
    await sleep(scaled(SETTLE_MS, options));
    const durationMs = scaled(measuredMs, options, 6_000);
    return ((await count(client, durationMs)) * 60_000) / durationMs;
  } finally {
    for (const closable of owned.toReversed()) await closable.close();
    client.disconnect();
    await server.stop();
  }
}

/** The measurements mostly wait, so they are taken once and concurrently, each on its own Redis. */
export async function meteredRedisSuite(report, _runs, options) {
  if (!hasRedis()) return console.log('left out: redis-server is missing (apt-get install redis-server)');
  const [ours, theirs, none, separate, mounted, scraped] = await Promise.all([
    ...[startApp, startPeerApp].map((start) => perMinute(countKilobytes, start, options)),
    ...[startApp, startWithSeparateConsole, startWithMountedConsole].map((start) =>
      perMinute(countCommands, start, options),
    ),
    perMinute(countCommands, startWithScrapedConsole, options, SCRAPED_MS),
  ]);
  report.add({
    name: 'redis, traffic of an idle app',
    unit: 'kB/min',
    ours,
    yardstickName: "BullMQ and Nest's transport",
    yardstick: theirs,
    goal: { aim: 3 },
  });
  for (const [kind, commands] of Object.entries({ separate, mounted }))
    report.add({
      name: `redis, commands of an idle app with an unopened ${kind} console`,
      unit: '/min',
      ours: commands,
      yardstickName: 'no console',
      yardstick: none,
      goal: { atMost: 1.5, aim: 1.1 },
    });
  report.add({
    name: 'redis, commands of an idle app with a separate console that is scraped every 15 s',
    unit: '/min',
    ours: scraped,
    yardstickName: 'an unopened separate console',
    yardstick: separate,
    goal: { aim: 2 },
  });
}
