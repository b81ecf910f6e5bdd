import type { JobError, JobState } from '@trunkline/job-store';

/** A number, a string, or an object or array. At most 1,024 characters as JSON. */
export type JobProgress = number | string | object;

export interface WatchOptions {
  /** Ends the iteration with `ABORTED`. It cancels no job. */
  readonly signal?: AbortSignal | undefined;
}

export interface JobWatchOptions extends WatchOptions {
  /** The `cursor` of the last event that the reader has. Default: all output, from its start. */
  readonly after?: string | undefined;
}

/** A job's new state or progress. `attempt` is how often it has started. */
export type JobChangeEvent =
  | { readonly type: 'state'; readonly value: JobState; readonly attempt: number; readonly error?: JobError }
  | { readonly type: 'progress'; readonly value: JobProgress; readonly attempt: number };

/** An event of `bus.job(queue, id).watch()`. */
export type JobEvent<Output = unknown> = (
  JobChangeEvent | { readonly type: 'output'; readonly value: Output; readonly attempt: number }
) & { readonly cursor: string };

/** An event of `bus.jobs(queue).watch()`. After a `gap`, events are missing, so read the jobs again. */
export type QueueEvent =
  | (JobChangeEvent & { readonly id: string; readonly kind?: string })
  | {
      readonly type: 'gap';
      readonly id?: undefined;
      readonly kind?: undefined;
      readonly value?: undefined;
      readonly attempt?: undefined;
    };
