import type { CallResult, JobCall } from './job-call.js';
import type { QueueEndpoint } from './queue-endpoint.js';

const latestSkips = new WeakMap<QueueEndpoint, Promise<unknown>>();

/** The calls for a partition run one at a time, so that no worker starts on a backlog that another is still skipping. */
export async function skipBacklog(call: JobCall, queue: QueueEndpoint, endOffset: number): Promise<CallResult> {
  const run = (): Promise<number> => (endOffset < 0 ? backlogEnd(queue) : cancelBacklog(queue, endOffset));
  const running = latestSkips.get(queue)?.then(run, run) ?? run();
  latestSkips.set(queue, running);
  const value = await running;
  await call.committed(queue.jobs);
  return { value };
}

async function backlogEnd(queue: QueueEndpoint): Promise<number> {
  return await queue.jobs.run((jobs) =>
    queue.canBeDisowned(jobs) && queue.workers.count === 0 ? jobs.nextOffset : -1,
  );
}

async function cancelBacklog(queue: QueueEndpoint, endOffset: number): Promise<number> {
  if (!(await queue.jobs.run((jobs) => jobs.touch())) || endOffset === 0) return 0;
  return await queue.jobs.inSlices((jobs, now, countMax) =>
    jobs.purge({ states: ['waiting', 'retrying'] }, now, countMax, endOffset),
  );
}
