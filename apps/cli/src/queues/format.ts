import type { TableView } from '../core/table.js';
import { formatTime } from '../core/time.js';

/** A figure is undefined if it could not be read. */
export interface ListedQueue {
  readonly queue: string;
  /** Jobs that are waiting or running. Committed offsets do not distinguish the two. */
  readonly open: number | undefined;
  /** How its workers divide the jobs. */
  readonly sharing?: 'leases' | 'partitions' | undefined;
  /** The number of worker processes. */
  readonly workers: number | undefined;
  /** Whether the queue is paused in every process, by `trunkline queues pause` or through the bus. */
  readonly paused: boolean | undefined;
  /** Undefined if there are too many to count. */
  readonly delayed: number | undefined;
  /** Dead letters that have not been redriven. */
  readonly dead: number | undefined;
}

export function queuesTable(queues: readonly ListedQueue[]): TableView {
  return {
    head: ['queue', 'pending', 'workers', 'delayed', 'dead', 'sharing'],
    rows: queues.map(({ queue, open, workers, paused, delayed, dead, sharing }) => {
      return [queue, open, paused ? `${workers ?? '-'} (paused)` : workers, delayed, dead, sharing];
    }),
    empty: 'no queues; outside the job store, a queue is listed once a worker has started on it',
  };
}

export interface ListedSchedule {
  /** `<service>.<name>`. */
  readonly schedule: string;
  /** A Unix timestamp in milliseconds. Undefined if the schedule has not run, or its last run has expired. */
  readonly lastMs: number | undefined;
  /** Undefined if no next run is known. */
  readonly nextMs: number | undefined;
  /** The number of processes that can run the schedule. */
  readonly workers: number | undefined;
}

export function schedulesTable(schedules: readonly ListedSchedule[]): TableView {
  const time = (atMs: number | undefined): string | undefined => (atMs === undefined ? undefined : formatTime(atMs));
  return {
    head: ['schedule', 'last', 'next', 'workers'],
    rows: schedules.map(({ schedule, lastMs, nextMs, workers }) => [schedule, time(lastMs), time(nextMs), workers]),
    empty: 'no schedules',
  };
}
