import { JOB_LIMITS, type JobState } from '@trunkline/job-store';
import { baseOf, channelFor, hasRole } from '@trunkline/kernel';
import type { StoredJob, EngineQueue, QueueStats } from '../../core/port/job-store.js';
import { OTHERS_FROM } from '../../engine-kit/job-positions.js';

const AVAILABLE_STATES = ['waiting', 'running', 'retrying'] as const;
/**
 * How many of a schedule's newest jobs are read to find when it last started. One is not enough, because manual runs,
 * retries and skipped times may be newer than the regular run that finished last.
 */
const RECENT_TICKS = 20;
const PAGES_MAX = 10;

/** What tools show of a queue of the job store. Times are milliseconds since the epoch. */
export interface QueueSummary {
  /** The jobs that are waiting, running or retrying. */
  readonly unfinished: number;
  /** When the first of them to be enqueued became available. */
  readonly oldestAtMs: number | undefined;
  /** As in `bus.backlog`. */
  readonly oldestWaitingMs: number;
  readonly running: number;
  readonly delayed: number;
  /** Undefined also if more jobs are delayed than one page lists. */
  readonly nextDueAtMs: number | undefined;
  readonly workers: number;
  /** Whether the newest job of partition 0, where the bus sends tracked jobs, has an id. The store does not know the queue's contract. */
  readonly isTracked: boolean;
  /** The jobs in all states, including the finished ones that are kept. */
  readonly jobs: number;
}

export interface ScheduleSummary extends Omit<QueueSummary, 'isTracked' | 'jobs' | 'running' | 'oldestWaitingMs'> {
  /** The name within its service, and the kind of its jobs. */
  readonly name: string;
  /** When its latest run started, as long as the store keeps that job. */
  readonly lastAtMs: number | undefined;
}

export async function summarizeQueue(stored: EngineQueue): Promise<QueueSummary> {
  const { counts, workers, oldestWaitingMs } = await stored.stats();
  const oldestOf = async (state: JobState, limit: number) =>
    counts[state] === 0 ? [] : (await stored.list({ order: 'oldest', state, limit })).jobs;
  const [available, delayed, newest] = await Promise.all([
    Promise.all(AVAILABLE_STATES.map((state) => oldestOf(state, 1))),
    counts.delayed > JOB_LIMITS.pageSizeMax ? [] : oldestOf('delayed', JOB_LIMITS.pageSizeMax),
    stored.list({ order: 'newest', limit: 1, after: OTHERS_FROM }),
  ]);
  return {
    unfinished: unfinishedJobs({ counts }),
    oldestAtMs: earliest(available.flat().map(availableAtMs)),
    oldestWaitingMs,
    running: counts.running,
    delayed: counts.delayed,
    nextDueAtMs: earliest(delayed.map(({ dueAtMs }) => dueAtMs)),
    workers,
    isTracked: newest.jobs[0]?.id !== undefined,
    jobs: Object.values(counts).reduce((sum, count) => sum + count, 0),
  };
}

/** The jobs that are waiting, running or retrying. */
export function unfinishedJobs({ counts }: Pick<QueueStats, 'counts'>): number {
  return counts.waiting + counts.running + counts.retrying;
}

/** The service whose schedules a channel holds, if its name says that it holds any. */
export function serviceOfSchedules(channel: string): string | undefined {
  return hasRole(channel, 'schedules') ? baseOf(channel, 'schedules') : undefined;
}

/** A schedule of a service in the job store. */
export interface DeclaredSchedule {
  /** The queue of its service. */
  readonly channel: string;
  readonly stored: EngineQueue;
  readonly summary: ScheduleSummary;
}

/**
 * The schedules in a service's queue, found by their unfinished ticks. Each is keyed by the channel that it has on the
 * log-based store. The store counts the workers of all schedules together, so a schedule's own are counted by
 * `announcedFor`, the number of live processes that announce that key. Workers that no announcement accounts for are
 * divided equally among the schedules.
 */
export async function schedulesIn(
  stored: EngineQueue,
  channel: string,
  announcedFor: (schedule: string) => number = () => 0,
): Promise<(readonly [string, DeclaredSchedule])[]> {
  const fullName = (name: string): string => channelFor(`${serviceOfSchedules(channel)}.${name}`, 'schedule');
  const summaries = await summarizeSchedules(stored, (name) => announcedFor(fullName(name)));
  return summaries.map((summary) => [fullName(summary.name), { channel, stored, summary }]);
}

async function summarizeSchedules(
  stored: EngineQueue,
  announced: (name: string) => number,
): Promise<ScheduleSummary[]> {
  const { workers } = await stored.stats();
  // In the order in which a tick passes the states. Its successor is added while it runs, so `delayed` is read again.
  const ticks = new Map<number, StoredJob>();
  for (const state of ['delayed', ...AVAILABLE_STATES, 'delayed'] as const)
    for (const job of await jobsIn(stored, state)) ticks.set(job.offset, job);
  const names = [...new Set([...ticks.values()].map(({ kind }) => kind))].filter((name) => name !== '').sort();
  const unannounced = Math.max(0, workers - names.reduce((sum, name) => sum + announced(name), 0));
  return await Promise.all(
    names.map(async (name) => {
      const own = [...ticks.values()].filter(({ kind }) => kind === name);
      const available = own.filter(({ state }) => state !== 'delayed');
      const delayed = own.filter(({ state }) => state === 'delayed');
      const { jobs: recent } = await stored.list({ order: 'newest', kind: name, limit: RECENT_TICKS });
      return {
        name,
        unfinished: available.length,
        oldestAtMs: earliest(available.map(availableAtMs)),
        delayed: delayed.length,
        nextDueAtMs: earliest(delayed.map(({ dueAtMs }) => dueAtMs)),
        workers: Math.min(workers, announced(name) + Math.ceil(unannounced / names.length)),
        lastAtMs: Math.max(0, ...[...recent, ...own].map(({ startedAtMs }) => startedAtMs)) || undefined,
      };
    }),
  );
}

async function jobsIn(stored: EngineQueue, state: JobState): Promise<StoredJob[]> {
  const jobs: StoredJob[] = [];
  for (let pages = 0; pages < PAGES_MAX; pages++) {
    const page = await stored.list({
      order: 'oldest',
      state,
      limit: JOB_LIMITS.pageSizeMax,
      after: jobs.at(-1)?.offset,
    });
    jobs.push(...page.jobs);
    if (!page.hasMore) break;
  }
  return jobs;
}

function availableAtMs({ enqueuedAtMs, dueAtMs }: StoredJob): number {
  return Math.max(enqueuedAtMs, dueAtMs);
}

function earliest(times: readonly number[]): number | undefined {
  return times.length === 0 ? undefined : times.reduce((first, each) => Math.min(first, each));
}
