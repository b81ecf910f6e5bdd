// Runs jobs that wait for a given time, on several workers with default settings, and reports the seconds from the
// first enqueue to the last completion. Each worker has its own connections. `lateWorkers` join after `joinAfterMs`.
import { setTimeout as sleep } from 'node:timers/promises';
import { args, nowMs, sendToParent } from '../lib/measure.mjs';

const {
  system,
  port,
  durationsMs,
  workers,
  concurrency = 1,
  lateWorkers = 0,
  joinAfterMs = 0,
  settleMs = 2_000,
} = args();
const finished = new Set();
const jobQueue = system === 'bullmq' ? await bullMq() : await trunkline();
const startWorkers = (count) => Promise.all(Array.from({ length: count }, () => jobQueue.startWorker()));

await startWorkers(workers);
await sleep(settleMs); // The workers' group rebalances first.
const startedMs = nowMs();
const joined = sleep(joinAfterMs).then(() => startWorkers(lateWorkers));
for (const [id, durationMs] of durationsMs.entries()) await jobQueue.enqueue({ id, durationMs });
await joined;

async function work({ id, durationMs }) {
  await sleep(durationMs);
  if (finished.add(id).size === durationsMs.length) sendToParent({ seconds: (nowMs() - startedMs) / 1e3 });
}

async function bullMq() {
  const { Queue, Worker } = await import('bullmq');
  const connection = { host: '127.0.0.1', port, maxRetriesPerRequest: null };
  const queue = new Queue('timed', { connection });
  await queue.waitUntilReady();
  return {
    startWorker: () => new Worker('timed', ({ data }) => work(data), { connection, concurrency }).waitUntilReady(),
    enqueue: (job) => queue.add('job', job),
  };
}

async function trunkline() {
  const { json, queue } = await import('@trunkline/bus');
  const { createBus } = await import('../lib/create-bus.mjs');
  const jobs = queue('timed', json());
  const sender = createBus(args());
  await sender.start();
  return {
    startWorker() {
      const bus = createBus(args());
      bus.work(jobs, work, { concurrency });
      return bus.start();
    },
    enqueue: (job) => sender.enqueue(jobs, job),
  };
}
