// An app with `queues` tracked queues and `schedules` schedules, none of which is due while it runs. Its first start also
// enqueues one delayed job on each queue. It reports the time from its loaded modules to the end of its start, and
// shuts down gracefully on a message from its parent.
import { args, nowMs, sendToParent } from '../lib/measure.mjs';

const { system, port, queues, schedules, isFirstStart = false } = args();
const DELAY_MS = 3_600_000;
/** A daily time that is half a day away. */
const CRON = `0 ${(new Date().getUTCHours() + 12) % 24} * * *`;
const namesOf = (prefix, count) => Array.from({ length: count }, (_, index) => `${prefix}-${index}`);
const [queueNames, scheduleNames] = [namesOf('queue', queues), namesOf('schedule', schedules)];
const work = async () => 1;

const start = system === 'bullmq' ? await loadBullMq() : await loadTrunkline();
const loadedMb = process.memoryUsage.rss() / 2 ** 20;
const startedMs = nowMs();
const close = await start();
process.on('message', () => void close().then(() => sendToParent('closed')));
sendToParent({ startMs: nowMs() - startedMs, loadedMb });

/** All schedules share one queue, which is the cheapest way to have them in BullMQ. */
async function loadBullMq() {
  const { Queue, Worker } = await import('bullmq');
  const connection = { host: '127.0.0.1', port, maxRetriesPerRequest: null };
  return async () => {
    const names = ['schedules', ...queueNames];
    const [scheduled, ...others] = names.map((name) => new Queue(name, { connection }));
    const all = [scheduled, ...others, ...names.map((name) => new Worker(name, work, { connection, concurrency: 16 }))];
    await Promise.all(all.map((one) => one.waitUntilReady()));
    await Promise.all(scheduleNames.map((name) => scheduled.upsertJobScheduler(name, { pattern: CRON, tz: 'UTC' })));
    if (isFirstStart) await Promise.all(others.map((one) => one.add('job', {}, { delay: DELAY_MS })));
    return () => Promise.all(all.map((one) => one.close()));
  };
}

async function loadTrunkline() {
  const { cron, json, queue } = await import('@trunkline/nest');
  const { createBus } = await import('../lib/create-bus.mjs');
  return async () => {
    const bus = createBus(args());
    const contracts = queueNames.map((name) => queue(name, json(), { tracked: true, result: json() }));
    for (const contract of contracts) bus.work(contract, work);
    for (const name of scheduleNames) bus.schedule(name, cron(CRON), work);
    await bus.start();
    if (isFirstStart) await Promise.all(contracts.map((contract) => bus.enqueue(contract, {}, { delayMs: DELAY_MS })));
    return () => bus.drain(10_000);
  };
}
