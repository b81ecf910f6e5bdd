// A BullMQ worker that counts jobs, or a producer that adds `inFlight` jobs at a time.
import { Queue, Worker } from 'bullmq';
import { args, nowMs, timeOperations, sendToParent } from '../lib/measure.mjs';

const { role, port, name, jobs, warm, concurrency, inFlight } = args();
const connection = { host: '127.0.0.1', port, maxRetriesPerRequest: null };

if (role === 'worker') {
  let done = 0;
  let startedMs = 0;
  const worker = new Worker(name, async () => {}, { connection, concurrency });
  worker.on('completed', () => {
    if (done === warm) startedMs = nowMs();
    if (++done === jobs + warm) sendToParent({ perSecond: (jobs / (nowMs() - startedMs)) * 1e3 });
  });
  worker.on('error', () => {});
  await worker.waitUntilReady();
  sendToParent('up');
} else {
  const queue = new Queue(name, { connection, defaultJobOptions: { removeOnComplete: true, removeOnFail: true } });
  await queue.waitUntilReady();
  const payload = { id: 1, p: 'x'.repeat(80) };
  sendToParent(await timeOperations(jobs + warm, inFlight, () => queue.add('job', payload)));
}
