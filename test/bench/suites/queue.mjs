// Work queues against BullMQ at concurrency 1, and the cost of delayed jobs.
import { rmSync } from 'node:fs';
import { Role, median, runRole } from '../lib/measure.mjs';
import { tempDirectory, hasRedis, startBroker, startRedis } from '../lib/servers.mjs';

const JOBS = { jobs: 5_000, warm: 1_000, concurrency: 1 };
/** Measured twice: while V8 is still compiling the broker, a cost that Redis does not have, and after a warm-up. */
const SINGLE_JOBS = { count: 2_000, warm: 500, extraWarm: 17_500 };
/** The jobs become due after all are enqueued, at half the rate at which two cores can process them. */
const DELAYED = { count: 100_000, delayMs: 60_000, windowMs: 30_000 };
const MAX_HELD_MB = 200;
const MAX_LATE_MS = 1_000;

async function ours() {
  const broker = await startBroker('os', { 'num.partitions': 4 });
  const { port } = broker;
  const server = new Role('library-server.mjs', { port, ...JOBS });
  try {
    await server.next();
    const worked = server.next();
    await runRole('library-client.mjs', { port, workload: 'jobs', count: JOBS.jobs, warm: JOBS.warm, inFlight: 64 });
    const { perSecond } = await worked;
    await server.stop();
    return { perSecond, ...(await runRole('one-job.mjs', { port, system: 'trunkline', ...SINGLE_JOBS })) };
  } finally {
    await server.stop();
    await broker.stop();
  }
}

/** The same on the default engine, a broker in the process. */
async function onEmbedded() {
  const dataDir = tempDirectory('embedded');
  try {
    return await runRole('one-job.mjs', { dataDir, system: 'embedded', ...SINGLE_JOBS });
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
    await runRole('bullmq.mjs', { role: 'producer', port, name: 'bench', ...JOBS, inFlight: 64 });
    const { perSecond } = await worked;
    await worker.stop();
    return { perSecond, ...(await runRole('one-job.mjs', { port, system: 'bullmq', ...SINGLE_JOBS })) };
  } finally {
    await worker.stop();
    await redis.stop();
  }
}

async function delayed() {
  const broker = await startBroker('os', { 'num.partitions': 4 });
  try {
    const { port, pid: brokerPid } = broker;
    return await runRole('delayed-jobs.mjs', { port, brokerPid, ...DELAYED });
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
  const medianOf = (system, key) => median(all.map((results) => results[system][key]));
  const toHandler = 'queue: add -> handler p50';
  const rows = [
    ['queue: add and work, concurrency 1', 'os', 'jobs/s', 'ours', 'perSecond', { atLeast: 5 }],
    [`${toHandler}, after 500`, 'os, a broker process', 'µs', 'ours', 'early', { atMost: 0.5 }],
    [`${toHandler}, after 20,000`, 'os, a broker process', 'µs', 'ours', 'later', { atMost: 0.5 }],
    [`${toHandler}, after 500`, 'os, embedded', 'µs', 'embedded', 'early', { atMost: 0.5 }],
    [`${toHandler}, after 20,000`, 'os, embedded', 'µs', 'embedded', 'later', { atMost: 0.5 }],
  ];
  for (const [name, mode, unit, system, key, goal] of rows) {
    const yardstick = redis ? medianOf('bullMq', key) : undefined;
    report.add({ name, mode, unit, ours: medianOf(system, key), yardstickName: 'BullMQ', yardstick, goal });
  }
  const { heldMb, early, lateMs } = await delayed();
  const limited = (name, unit, value, limit) =>
    report.add({ name, unit, ours: value, yardstickName: 'limit', yardstick: limit, goal: { atMost: 1 } });
  limited('100,000 delayed jobs: added memory of broker and worker', 'MB', heldMb, MAX_HELD_MB);
  limited('100,000 delayed jobs: late by, p99', 'ms', lateMs.p99, MAX_LATE_MS);
  if (early > 0)
    console.log(`${early} delayed jobs ran before all were enqueued: this machine is too slow for the measurement`);
}
