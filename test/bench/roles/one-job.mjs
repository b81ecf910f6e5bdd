// A process that adds jobs one after the other and does them itself: from the call to the handler, µs. BullMQ's, or ours: on
// a broker at `port`, or on one in the process with its data in `dataDir`. The median of `count`: `early` after `warm` jobs,
// `later` after `warmer` more.
import { args, latencies, nowMs, say } from '../lib/measure.mjs';

const { port, who, dataDir, count, warm, warmer } = args();
let arrived;
const enqueue = who === 'bullmq' ? await ofBullMq() : await ofOurs();
say({ early: await timed(warm), later: await timed(warmer) });

async function timed(untimed) {
  const times = new Float64Array(count);
  for (let at = -untimed; at < count; at++) {
    const beganMs = nowMs();
    const handled = new Promise((resolve) => (arrived = resolve));
    const added = enqueue({ id: at, p: 'x'.repeat(80) });
    const handledMs = await handled;
    await added;
    if (at >= 0) times[at] = (handledMs - beganMs) * 1e3;
  }
  return latencies(times).p50;
}

async function ofBullMq() {
  const { Queue, Worker } = await import('bullmq');
  const connection = { host: '127.0.0.1', port, maxRetriesPerRequest: null };
  const worker = new Worker('one', async () => arrived(nowMs()), { connection, concurrency: 1 });
  worker.on('error', () => {});
  await worker.waitUntilReady();
  const queue = new Queue('one', { connection, defaultJobOptions: { removeOnComplete: true } });
  await queue.waitUntilReady();
  return (job) => queue.add('job', job);
}

async function ofOurs() {
  const { Bus, json, queue } = await import('@trunkline/bus');
  const { nodeClock, nodeRandom } = await import('@trunkline/platform');
  const engine = who === 'embedded' ? await embeddedEngine() : await kafkaEngine();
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

async function embeddedEngine() {
  const { embedded } = await import('@trunkline/engine-embedded');
  return embedded({ dataDir, set: { flush: 'os' } });
}
