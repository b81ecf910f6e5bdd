import type { Attempt, Job, JobHistory } from '../../e2e/cluster/job-history.js';

/** One line of the event log. */
export interface LogEntry {
  /** Microseconds on the machine's monotonic clock. */
  readonly at: number;
  /** The name of the process. */
  readonly source: string;
  readonly type: string;
  readonly value?: number;
  readonly alwaysFails?: boolean;
  readonly attempt?: number;
  /** Whether the worker still owned the job's partition when it finished the attempt. */
  readonly ownsPartition?: boolean;
  readonly key?: number;
  readonly number?: number;
}

/** Adds the job events, which must be in time order, to a history. */
export function addJobEvents(events: readonly LogEntry[], history: JobHistory): void {
  const jobs = new Map<number, Job>();
  const running = new Map<number, { -readonly [Name in keyof Attempt]: Attempt[Name] }[]>();
  const assignments = new Assignments();
  for (const {
    type,
    source: worker,
    value = -1,
    alwaysFails = false,
    attempt: engineAttempt = 1,
    ownsPartition = false,
  } of events) {
    if (type === 'enqueued') {
      const job = { value, alwaysFails, isAccepted: false };
      jobs.set(value, job);
      history.jobs.push(job);
    } else if (type === 'accepted') {
      const job = jobs.get(value);
      if (job !== undefined) job.isAccepted = true;
    } else if (type === 'dead-lettered') {
      history.deadLettered.push(value);
    } else if (type === 'started') {
      const number = assignments.start(worker, value, engineAttempt);
      const attempt = { value, worker, number, concurrentWorker: undefined, outcome: 'running' as const };
      history.attempts.push(attempt);
      running.set(value, [...(running.get(value) ?? []), attempt]);
    } else if (type === 'done' || type === 'failed') {
      const all = running.get(value) ?? [];
      const number = assignments.numberOf(worker, value, engineAttempt);
      const ended = all.findIndex((one) => one.worker === worker && one.number === number);
      const [attempt] = all.splice(ended, 1);
      if (attempt === undefined) continue;
      attempt.outcome = type;
      // A worker that started the job meanwhile owned the partition, so this worker should have lost it.
      if (ownsPartition)
        for (const other of all.slice(ended)) if (other.worker !== worker) other.concurrentWorker = worker;
    }
  }
}

/**
 * Numbers attempts from 1 within each assignment. An engine that counts crashes (Redis) starts at a higher attempt
 * number, but those crashes do not count towards the queue's retry limit.
 */
class Assignments {
  readonly #seen = new Map<string, { readonly first: number; last: number }>();

  start(worker: string, value: number, engineAttempt: number): number {
    const name = `${worker} ${value}`;
    const before = this.#seen.get(name);
    if (before !== undefined && engineAttempt > before.last) before.last = engineAttempt;
    else this.#seen.set(name, { first: engineAttempt, last: engineAttempt });
    return this.numberOf(worker, value, engineAttempt);
  }

  numberOf(worker: string, value: number, engineAttempt: number): number {
    return engineAttempt - (this.#seen.get(`${worker} ${value}`)?.first ?? 1) + 1;
  }
}

/** What the subscriber group received. Each key's events must arrive in order, apart from redeliveries. */
export interface EventCounts {
  readonly received: number;
  readonly redelivered: number;
  /** Published events that never arrived, plus events that first arrived after a later one. */
  readonly lost: number;
}

export function checkEvents(events: readonly LogEntry[]): EventCounts {
  const seen = new Map<number, Set<number>>();
  const newest = new Map<number, number>();
  let [received, redelivered, lost] = [0, 0, 0];
  for (const { type, key = -1, number = -1 } of events) {
    if (type !== 'received') continue;
    const numbers = seen.get(key) ?? new Set();
    seen.set(key, numbers);
    received += 1;
    if (numbers.has(number)) redelivered += 1;
    else if (number < (newest.get(key) ?? 0)) lost += 1;
    else newest.set(key, number);
    numbers.add(number);
  }
  // An event whose publish failed may be missing, because the publisher got an error.
  for (const { type, key = -1, number = -1 } of events)
    if (type === 'published' && seen.get(key)?.has(number) !== true) lost += 1;
  return { received, redelivered, lost };
}
