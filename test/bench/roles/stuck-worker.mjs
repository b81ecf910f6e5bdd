// A worker with default settings whose jobs never finish. It reports 'up', then 'started' for each job, and enqueues
// one job for each message from its parent.
import { args, sendToParent } from '../lib/measure.mjs';

const { system, port } = args();
const work = () => new Promise(() => sendToParent('started'));

if (system === 'bullmq') {
  const { Queue, Worker } = await import('bullmq');
  const connection = { host: '127.0.0.1', port, maxRetriesPerRequest: null };
  const queue = new Queue('stuck', { connection });
  await new Worker('stuck', work, { connection }).waitUntilReady();
  process.on('message', () => void queue.add('job', {}));
} else {
  const { json, queue } = await import('@trunkline/bus');
  const { createBus } = await import('../lib/create-bus.mjs');
  const Jobs = queue('stuck', json());
  const bus = createBus(args());
  bus.work(Jobs, work);
  await bus.start();
  process.on('message', () => void bus.enqueue(Jobs, {}));
}
sendToParent('up');
