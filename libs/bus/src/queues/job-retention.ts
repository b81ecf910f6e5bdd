import type { AnyTrackedQueue } from './job-types.js';

/** Whether the store may forget a job at the moment when it finishes. */
export function dropsFinishedJobs(queue: AnyTrackedQueue): boolean {
  const { keepFinishedMs, keepFinishedCount, keepFailedMs, keepFailedCount } = queue;
  return keepFinishedMs === 0 || keepFinishedCount === 0 || keepFailedMs === 0 || keepFailedCount === 0;
}
