// Counts the instructions that Redis executes for a tracked job, with callgrind.
// They include periodic work, so a busy machine raises them.
import { execFile, spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { json, queue } from '@trunkline/bus';
import { Queue, Worker } from 'bullmq';
import { Redis } from 'ioredis';
import { createBus } from '../lib/create-bus.mjs';
import { scaled } from '../lib/measure.mjs';
import { isAvailable } from '../lib/report.mjs';
import { freePort, serve, tempDirectory, whyNoRedis } from '../lib/servers.mjs';

/** Enough for Redis to leave the encodings of small keys. */
const WARM_UP_JOBS = 600;
const JOBS = 200;
const CONCURRENCY = 50;
const PAYLOAD = { text: 'x'.repeat(189) };

const whyNoValgrind = () =>
  spawnSync('valgrind', ['--version']).status === 0 ? undefined : 'it is not on the PATH (apt-get install valgrind)';

async function startCountedRedis() {
  const [port, dir] = [await freePort(), tempDirectory('callgrind')];
  const file = join(dir, 'counts');
  const redis = [
    'redis-server',
    '--port',
    String(port),
    '--bind',
    '127.0.0.1',
    '--dir',
    dir,
    '--save',
    '',
    '--hz',
    '1',
  ];
  const server = await serve('valgrind', ['--tool=callgrind', `--callgrind-out-file=${file}`, ...redis], port, dir);
  const control = (flag) => promisify(execFile)('callgrind_control', [flag, String(server.pid)]);
  let dumps = 0;
  async function countInstructions(action) {
    await control('--zero');
    await action();
    await control('--dump');
    return Number(/^totals: (\d+)/m.exec(readFileSync(`${file}.${++dumps}`, 'utf8'))[1]);
  }
  return { ...server, countInstructions };
}

async function startTrunkline(port, handler) {
  const Jobs = queue('jobs', json(), { tracked: true });
  const [sender, worker] = [0, 1].map(() => createBus({ system: 'redis', port }));
  worker.work(Jobs, handler, { concurrency: CONCURRENCY });
  await worker.start();
  await sender.start();
  return { enqueue: () => sender.enqueue(Jobs, PAYLOAD), clients: [sender, worker] };
}

async function startBullMq(port, handler) {
  const connection = { host: '127.0.0.1', port };
  const sender = new Queue('jobs', { connection });
  const worker = new Worker('jobs', handler, { connection, concurrency: CONCURRENCY });
  await worker.waitUntilReady();
  return { enqueue: () => sender.add('job', PAYLOAD), clients: [sender, worker] };
}

/** Returns the instructions and scripts per job, for each way to send. */
async function measure(start, options) {
  const server = await startCountedRedis();
  const client = new Redis({ host: '127.0.0.1', port: server.port });
  let unhandled = 0;
  const { enqueue, clients } = await start(server.port, async () => void (unhandled -= 1));
  /** The pings wait behind the scripts that follow the last handler. */
  async function sendInLoop(count) {
    unhandled += count;
    for (let left = count; left > 0; left--) await enqueue();
    const isBusy = () => unhandled > 0;
    while (isBusy()) await sleep(2);
    for (let left = 2; left > 0; left--) await sleep(2).then(() => client.ping());
  }
  async function sendApart(count) {
    for (let left = count; left > 0; left--) await sendInLoop(1);
  }
  async function costOf(send) {
    const jobs = scaled(JOBS, options);
    await client.config('RESETSTAT');
    const instructions = await server.countInstructions(() => send(jobs));
    const [, scripts] = /cmdstat_evalsha:calls=(\d+)/.exec(await client.info('commandstats'));
    return { instructions: instructions / jobs, scripts: scripts / jobs };
  }
  try {
    await sendInLoop(scaled(WARM_UP_JOBS, options));
    return { 'one in flight': await costOf(sendInLoop), 'to an idle worker': await costOf(sendApart) };
  } finally {
    await Promise.all(clients.map((each) => each.close()));
    client.disconnect();
    await server.stop();
  }
}

/** The counts vary little, so they are taken once. */
export async function redisInstructionsSuite(report, _runs, options) {
  if (!isAvailable('Redis', whyNoRedis()) || !isAvailable('valgrind', whyNoValgrind())) return;
  const [ours, theirs] = [await measure(startTrunkline, options), await measure(startBullMq, options)];
  for (const mode of Object.keys(ours)) {
    for (const [unit, goal] of Object.entries({ instructions: { atMost: 2, aim: 1 }, scripts: undefined })) {
      const yardstick = { yardstickName: 'BullMQ', yardstick: theirs[mode][unit], goal };
      report.add({ name: `redis, ${unit} for a tracked job`, mode, unit, ours: ours[mode][unit], ...yardstick });
    }
  }
}
