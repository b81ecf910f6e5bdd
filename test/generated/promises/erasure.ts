// What `erase()` promises. A check yields a sentence for each violation.
import type { History } from '../history.js';

export function* nothingOfAnErasedJobIsVisible(history: History): Iterable<string> {
  for (const { view, job } of history.sightings)
    if (history.erasureOf(job) !== undefined) yield `${view} still has job ${job.number} of an erased tenant`;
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
