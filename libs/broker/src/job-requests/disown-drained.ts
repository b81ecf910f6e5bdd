import { JOB_DISOWN_OBSTACLES } from '@trunkline/kafka-protocol';
import type { JobOperations } from '../jobs/job-partition.js';
import type { CallResult, JobCall } from './job-call.js';
import type { QueueEndpoint } from './queue-endpoint.js';

/** The caller has committed `endOffset` for the workers' group, so the store must not have finished any later job. */
export async function disownDrained(call: JobCall, queue: QueueEndpoint, endOffset: number): Promise<CallResult> {
  let value = endOffset;
  const isDisowned = await queue.jobs.disown((jobs) => {
    value = drainedEnd(queue, jobs);
    return endOffset >= 0 && value === endOffset;
  });
  if (!isDisowned) await call.committed(queue.jobs);
  return { value };
}

function drainedEnd({ workers }: QueueEndpoint, { unfinishedCount, nextOffset }: JobOperations): number {
  if (workers.count > 0) return JOB_DISOWN_OBSTACLES.workers;
  return unfinishedCount > 0 ? JOB_DISOWN_OBSTACLES.jobs : nextOffset;
}
