import { type JobStatus, TrunklineError } from '@trunkline/bus';
import type { Clock } from '@trunkline/kernel';
import type { JobOptions } from './options.js';
import type { Program } from './program.js';
import type { ArgumentOf, StepName } from './steps.js';

/** `order` tells apart the events of one millisecond. */
export interface Moment {
  readonly order: number;
  readonly ms: number;
}

export const NEVER: Moment = { order: Infinity, ms: Infinity };

export interface Interval {
  readonly start: Moment;
  end: Moment;
}

/** Its interval is that of its `enqueue`. */
export interface Job extends Interval {
  /** Its payload, and its index in the history. */
  readonly number: number;
  readonly options: JobOptions;
  readonly expiresAtMs: number;
  readonly runs: Run[];
  /** The error codes with which the failure hook was called, or `POISON` for too many crashes. */
  readonly hookCalls: string[];
  id?: string;
  /** A `skipped` job has found its id taken, or is a duplicate. On `unknown`, the bus could not tell. */
  admission?: 'added' | 'skipped' | 'full' | 'unknown';
  /** The final state that its waiter has seen, or the code of its error. */
  waiterSaw?: string;
  /** Its last status. Undefined on a plain queue, and if a later job has its id. */
  status?: JobStatus | undefined;
}

/** The time that a handler spent on one job. */
export interface Run extends Interval {
  readonly job: Job;
  readonly worker: number;
  /** The call of the handler. The jobs of a batch share it. */
  readonly call: Interval;
  /** When it reached the interceptors, which for a batch is when it joined. */
  readonly admittedMs: number;
  readonly attempt: number;
  readonly isLastAttempt: boolean;
  /** An error that names no index replaces the plans of its whole batch. */
  plan: 'succeed' | 'SlowDown' | NonNullable<JobOptions['failures']>[number];
  /** Whether the handler threw one error for this job and others. */
  sharesError?: boolean;
  /** Whether the handler left the work on this job unfinished, because a signal was aborted. */
  isUnfinished?: boolean;
  /** Whether the handler stopped its batch on the abort of another job. The plan is then not the outcome. */
  isStoppedByOther?: boolean;
  /** Whether a signal of its batch was aborted just as the handler returned. The bus cannot tell which came first. */
  mayBeRepeated?: boolean;
  /** The code with which the signal of its call was aborted. Its plan may then not be its outcome. */
  abortCode?: string;
  /** Whether its worker crashed during the run, or before it may have stored the outcome. */
  isCrashed?: boolean;
  /** `sent`, or the code with which the enqueue of its follow-up was rejected. */
  followUp?: string;
}

export interface Operation<Name extends StepName = StepName> extends Interval {
  readonly name: Name;
  readonly argument: ArgumentOf<Name>;
}

/** A `cancel`, `runNow` or `retry` that took effect. */
export interface JobChange extends Interval {
  readonly name: 'cancel' | 'runNow' | 'retry';
  readonly id: string;
}

/** From the creation of a worker until it has closed. */
export interface WorkerLife extends Interval {
  /** When its shutdown began. */
  stop: Moment;
  hasCrashed?: boolean;
}

/** What happened in a program, as its own code saw it. */
export class History {
  readonly jobs: Job[] = [];
  readonly runs: Run[] = [];
  readonly operations: Operation[] = [];
  readonly changes: JobChange[] = [];
  readonly workers: WorkerLife[] = [];
  readonly finalJobs: { readonly set: string; readonly at: Moment }[] = [];
  /** Where the markers of jobs were visible at the end of a program with an erasure. */
  readonly sightings: { readonly view: string; readonly job: Job }[] = [];
  readonly warnings: string[] = [];
  /** One line for each moment, for the report of a failure. */
  readonly trace: string[] = [];
  readonly #startMs: number;

  /** `slackMs` is how late a process may act. It is 0 in virtual time. */
  constructor(
    readonly program: Program,
    private readonly clock: Clock,
    readonly slackMs: number,
  ) {
    this.#startMs = clock.nowMs();
  }

  record(event: string): Moment {
    const ms = this.clock.nowMs();
    return { order: this.trace.push(`${Math.round(ms - this.#startMs)} ms: ${event}`), ms };
  }

  operationsOf<Name extends StepName>(name: Name): Operation<Name>[] {
    return this.operations.filter((each) => each.name === name) as Operation<Name>[];
  }

  /** The changes of its id that may have applied to this job. */
  changesOf(job: Job, name: JobChange['name']): JobChange[] {
    return this.changes.filter((each) => each.name === name && each.id === job.id && isBefore(job.start, each.end));
  }

  /** The first erasure of its tenant after its enqueue. */
  erasureOf(job: Job): Operation | undefined {
    return this.operationsOf('erase').find(
      ({ argument, start }) => argument === job.options.tenant && isBefore(job.end, start),
    );
  }

  /** The crashes between its enqueue and `moment`. A worker may have leased the job at each, even without a run. */
  crashesOf(job: Job, moment: Moment = NEVER): number {
    return this.workers.filter(({ hasCrashed, end }) => hasCrashed && isBefore(job.start, end) && isBefore(end, moment))
      .length;
  }

  /** Whether every process has had the time to notice at `moment` that `earlier` has happened. */
  isNoticed(earlier: Moment, moment: Moment): boolean {
    return earlier.ms + this.slackMs < moment.ms;
  }
}

export function isBefore(first: Moment, second: Moment): boolean {
  return first.order < second.order;
}

export function contains({ start, end }: Interval, { order }: Moment): boolean {
  return start.order <= order && order < end.order;
}

/** Whether the program may have cancelled, purged, replaced or erased it. */
export function mayBeRemoved(history: History, job: Job): boolean {
  if (history.changesOf(job, 'cancel').length > 0 || history.erasureOf(job) !== undefined) return true;
  if (history.operationsOf('purge').some(({ end }) => isBefore(job.start, end))) return true;
  const takesItsId = ({ options: { identity }, admission }: Job): boolean =>
    identity !== undefined && identity.id === job.id && identity.ifExists !== 'skip' && admission !== 'full';
  return history.jobs.slice(job.number + 1).some(takesItsId);
}

export function codeOf(reason: unknown): string {
  return reason instanceof TrunklineError ? reason.code : String(reason);
}
