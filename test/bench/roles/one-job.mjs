// Enqueues jobs one at a time and processes them itself, measuring the µs from enqueue to handler. It uses BullMQ or a
// broker. Reports the median of `count` jobs twice: `early` after `warm` warm-up jobs, and `later` after `extraWarm` more.
import { args, latencies, nowMs, sendToParent } from '../lib/measure.mjs';

const { port, system, count, warm, extraWarm } = args();
let arrived;
const enqueue = system === 'bullmq' ? await startBullMq() : await startTrunkline();
sendToParent({ early: await medianLatency(warm), later: await medianLatency(extraWarm) });

async function medianLatency(warmUpJobs) {
  const times = new Float64Array(count);
  for (let at = -warmUpJobs; at < count; at++) {
    const startedMs = nowMs();
    const handled = new Promise((resolve) => (arrived = resolve));
    const added = enqueue({ id: at, p: 'x'.repeat(80) });
    const handledMs = await handled;
    await added;
    if (at >= 0) times[at] = (handledMs - startedMs) * 1e3;
  }
  return latencies(times).p50;
}

async function startBullMq() {
  const { Queue, Worker } = await import('bullmq');
  const connection = { host: '127.0.0.1', port, maxRetriesPerRequest: null };
  const worker = new Worker('one', async () => arrived(nowMs()), { connection, concurrency: 1 });
  worker.on('error', () => {});
  await worker.waitUntilReady();
  const queue = new Queue('one', { connection, defaultJobOptions: { removeOnComplete: true } });
  await queue.waitUntilReady();
  return (job) => queue.add('job', job);
}

async function startTrunkline() {
  const { Bus, json, queue } = await import('@trunkline/bus');
  const { nodeClock, nodeRandom } = await import('@trunkline/platform');
  const engine = await kafkaEngine();
  const bus = new Bus({ service: 'one', engine, clock: nodeClock, random: nodeRandom });
  const jobs = queue('one', json());
  bus.work(jobs, () => arrived(nowMs()), { concurrency: 1 });
  await bus.start();
  return (job) => bus.enqueue(jobs, job);
}

async function kafkaEngine() {
  const { kafka } = await import('@trunkline/engine-kafka');
  return kafka({ brokers: [`127.0.0.1:${port}`] });
}
