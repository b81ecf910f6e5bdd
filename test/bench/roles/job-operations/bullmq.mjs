// A BullMQ queue and its worker in one process, with default options, which keep finished jobs.
import { Queue, Worker } from 'bullmq';
import { CONCURRENCY, PAGE_SIZE, PAYLOAD, operateOnRequest } from '../../lib/job-operations-role.mjs';
import { args } from '../../lib/measure.mjs';

const connection = { host: '127.0.0.1', port: args().port };

operateOnRequest(async (name) => {
  const queue = new Queue(name, { connection });
  let worker;
  await queue.waitUntilReady();
  return {
    send: (jobId) => queue.add('job', PAYLOAD, { jobId }),
    async work(handle, { globalConcurrency, runsPerSecond } = {}) {
      if (globalConcurrency !== undefined) await queue.setGlobalConcurrency(globalConcurrency);
      const run = async (job) => void (await handle((value) => job.updateProgress(value)));
      const limiter = runsPerSecond && { max: runsPerSecond, duration: 1_000 };
      worker = new Worker(name, run, { connection, concurrency: CONCURRENCY, ...(limiter && { limiter }) });
      await worker.waitUntilReady();
    },
    newestPayloads: async () => (await queue.getJobs('waiting', 0, PAGE_SIZE - 1)).map(({ data }) => data),
    schedule: (id, pattern) => queue.upsertJobScheduler(id, { pattern }, { data: PAYLOAD }),
    schedulePayloads: async (limit) =>
      (await queue.getJobSchedulers(0, limit - 1)).map(({ template }) => template.data),
    countFailed: () => queue.getFailedCount(),
    retry: async (id) => await (await queue.getJob(id)).retry(),
    retryAll: () => queue.retryJobs(),
    close: () => Promise.all([worker?.close(), queue.close()]),
  };
});
