// What `@Schedule` and stored schedules have in common: the id, the headers and the time of a run.
import { JOB_HEADER } from '@trunkline/job-store';
import { utf8 } from '@trunkline/kernel';
import type { OutgoingMessage } from '../../../core/engine.js';
import { HEADER } from '../../../core/messages/headers.js';
import type { Recurrence } from '../../schedules/recurrence.js';

interface RunIdentity {
  /** Absent on a queue that is not tracked. */
  readonly jobId: string | undefined;
  /** For the copy of a stored message, which becomes an event of its own. */
  readonly event?: { readonly id: string; readonly atMs: number };
}

/**
 * The job id of a run. A regular run is identified by its time, so every process computes the same id and the store
 * skips a second copy. A manual run passes a unique text that is not a number.
 */
export function runId(schedule: string, occurrence: number | string): string {
  return `${schedule}@${occurrence}`;
}

/** The time in a {@link runId}. It is NaN for a manual run. */
export function timeOfRun(schedule: string, id: string): number {
  return Number(id.slice(runId(schedule, '').length));
}

/** A copy of a schedule's message for one run. */
export function runMessage(message: OutgoingMessage, { jobId, event }: RunIdentity): OutgoingMessage {
  const headers = new Map(message.headers);
  if (event !== undefined) {
    headers.set(HEADER.ceId, utf8(event.id));
    headers.set(HEADER.ceTime, utf8(new Date(event.atMs).toISOString()));
  }
  if (jobId !== undefined) headers.set(JOB_HEADER.id, utf8(jobId));
  return { ...message, headers };
}

/** The time after the run of `atMs` if it has passed too, which makes that run a late one. */
export function missedTimeAfter(recurrence: Recurrence, atMs: number, nowMs: number): number | undefined {
  const nextMs = recurrence.next(atMs);
  return nextMs !== undefined && nextMs <= nowMs ? nextMs : undefined;
}
