// Work queues beside BullMQ where one job is done at a time, and jobs that wait for their time.
import { rmSync } from 'node:fs';
import { Role, median, play } from '../lib/measure.mjs';
import { folder, hasRedis, startBroker, startRedis } from '../lib/servers.mjs';

const JOBS = { jobs: 5_000, warm: 1_000, concurrency: 1 };
/** Twice: while V8 still compiles, which Redis has behind it and our broker has not, and in processes that have run a while. */
const ONE = { count: 2_000, warm: 500, warmer: 17_500 };
/** They come due at half of the rate at which two cores can do them, once all of them wait. */
const DELAYED = { count: 100_000, delayMs: 60_000, windowMs: 30_000 };
const HELD_MB_MAX = 200;
const LATE_MS_MAX = 1_000;

async function ours() {
  const broker = await startBroker('os', { 'num.partitions': 4 });
  const { port } = broker;
  const server = new Role('library-server.mjs', { port, ...JOBS });
  try {
    await server.next();
    const worked = server.next();
    await play('library-client.mjs', { port, what: 'jobs', count: JOBS.jobs, warm: JOBS.warm, inFlight: 64 });
    const { perSecond } = await worked;
    await server.stop();
    return { perSecond, ...(await play('one-job.mjs', { port, who: 'trunkline', ...ONE })) };
  } finally {
    await server.stop();
    await broker.stop();
  }
}

/** What the library stands on unless it is told otherwise: a broker in the process. */
async function onEmbedded() {
  const dataDir = folder('embedded');
  try {
    return await play('one-job.mjs', { dataDir, who: 'embedded', ...ONE });
  } finally {
    rmSync(dataDir, { recursive: true, force: true });
  }
}

async function bullMq() {
  const redis = await startRedis();
  const { port } = redis;
  const worker = new Role('bullmq.mjs', { role: 'worker', port, name: 'bench', ...JOBS });
  try {
    await worker.next();
    const worked = worker.next();
    await play('bullmq.mjs', { role: 'producer', port, name: 'bench', ...JOBS, inFlight: 64 });
    const { perSecond } = await worked;
    await worker.stop();
    return { perSecond, ...(await play('one-job.mjs', { port, who: 'bullmq', ...ONE })) };
  } finally {
    await worker.stop();
    await redis.stop();
  }
}

async function delayed() {
  const broker = await startBroker('os', { 'num.partitions': 4 });
  try {
    const { port, pid: brokerPid } = broker;
    return await play('delayed-jobs.mjs', { port, brokerPid, ...DELAYED });
  } finally {
    await broker.stop();
  }
}

export async function queueSuite(report, runs) {
  const all = [];
  const redis = hasRedis();
  for (let run = 0; run < runs; run++) {
    all.push({ ours: await ours(), embedded: await onEmbedded(), bullMq: redis ? await bullMq() : undefined });
  }
  const of = (who, key) => median(all.map((figures) => figures[who][key]));
  const toHandler = 'queue: add -> handler p50';
  const rows = [
    ['queue: add and work, concurrency 1', 'os', 'jobs/s', 'ours', 'perSecond', { atLeast: 5 }],
    [`${toHandler}, after 500`, 'os, a broker process', 'µs', 'ours', 'early', { atMost: 0.5 }],
    [`${toHandler}, after 20,000`, 'os, a broker process', 'µs', 'ours', 'later', { atMost: 0.5 }],
    [`${toHandler}, after 500`, 'os, embedded', 'µs', 'embedded', 'early', { atMost: 0.5 }],
    [`${toHandler}, after 20,000`, 'os, embedded', 'µs', 'embedded', 'later', { atMost: 0.5 }],
  ];
  for (const [name, mode, unit, who, key, goal] of rows) {
    const yardstick = redis ? of('bullMq', key) : undefined;
    report.add({ name, mode, unit, ours: of(who, key), yardstickName: 'BullMQ', yardstick, goal });
  }
  const { heldMb, early, lateMs } = await delayed();
  const limited = (name, unit, value, limit) =>
    report.add({ name, unit, ours: value, yardstickName: 'limit', yardstick: limit, goal: { atMost: 1 } });
  limited('100,000 delayed jobs: memory of broker and worker they take', 'MB', heldMb, HELD_MB_MAX);
  limited('100,000 delayed jobs: late by, p99', 'ms', lateMs.p99, LATE_MS_MAX);
  if (early > 0) console.log(`${early} of them were done before all were put off: this machine is slow for the figure`);
}
