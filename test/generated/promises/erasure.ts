// What `erase()` promises. A check yields a sentence for each violation.
import { LARGE_RESULT } from '../erasures.js';
import type { History, Job } from '../history.js';

export function* nothingOfAnErasedJobIsVisible(history: History): Iterable<string> {
  for (const { view, job } of history.sightings) {
    if (history.erasureOf(job) === undefined || (view === LARGE_RESULT && mayBeUnnamed(history, job))) continue;
    yield `${view} still has job ${job.number} of an erased tenant`;
  }
}

/** Only its job names a large result. A later job may have taken that one's id, or its worker crashed after the upload. */
function mayBeUnnamed(history: History, job: Job): boolean {
  const isIdReused = history.jobs.slice(job.number + 1).some(({ id }) => id === job.id);
  return isIdReused || job.runs.some(({ isCrashed }) => isCrashed);
}

export function* noErasedJobStarts(history: History): Iterable<string> {
  for (const { job, start } of history.runs) {
    const erasure = history.erasureOf(job);
    if (erasure !== undefined && history.isNoticed(erasure.end, start))
      yield `job ${job.number} started after its erasure`;
  }
}

export function* onlyErasedJobsCannotSend(history: History): Iterable<string> {
  for (const { job, followUp } of history.runs) {
    if (followUp === undefined || followUp === 'sent') continue;
    if (followUp !== 'JOB_CANCELLED' || history.erasureOf(job) === undefined)
      yield `the follow-up of job ${job.number} was rejected with ${followUp}`;
  }
}
