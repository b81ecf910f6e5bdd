import { JOB_LIMITS, type ServerState, type EngineQueue, type JobStore } from '@trunkline/bus/engine';
import {
  type QueueSummary,
  type ScheduleSummary,
  schedulesIn,
  serviceOfSchedules,
  summarizeQueue,
} from '@trunkline/bus/internal';
import { asError, hasRole, sleep } from '@trunkline/kernel';
import type { ConsoleContext } from '../core/context.js';
import type { OldestWaiting } from '../queues/api-types.js';
import { isOffline, sum } from './figures.js';

/** While brokers are down, a leader that has lost its replicas holds requests. No page waits longer for it than this. */
const OUTAGE_TIMEOUT_MS = 3_000;

/** The number of live processes that announce a schedule. */
type AnnouncedWorkers = (schedule: string) => number;

/** A queue or a schedule whose jobs belong to the engine's job store. */
export interface StoredEntry {
  readonly channel: string;
  readonly stored: EngineQueue;
  /** A schedule shares its channel with the others of its service. */
  readonly summary: QueueSummary | ScheduleSummary;
  readonly oldestWaiting?: OldestWaiting | undefined;
}

export interface StoredQueues {
  /** By the name of the queue or schedule. A string says why the store could not describe it. */
  readonly entries: ReadonlyMap<string, StoredEntry | string>;
  /** The channels that the store owns, including the empty ones that moved schedules have left. */
  readonly channels: ReadonlySet<string>;
}

/** Describes those of `channels` that the job store owns. A schedule gets the name that it has on the log-based store. */
export async function loadStoredQueues(
  { engine, clock }: Pick<ConsoleContext, 'engine' | 'clock'>,
  { topics, brokers, groupsError }: ServerState,
  candidates: Iterable<string>,
  announced: AnnouncedWorkers,
): Promise<StoredQueues> {
  const { jobs } = engine.capabilities;
  const channels = new Set<string>();
  const load = async (store: JobStore, channel: string): Promise<(readonly [string, StoredEntry | string])[]> => {
    const topic = topics.get(channel);
    // A request for a partition without a leader would be retried until the timeout.
    if (topic?.partitions.some(isOffline) === true)
      return topic.isWork === true && !hasRole(channel, 'schedule') ? [[channel, 'a partition has no leader']] : [];
    try {
      const stored = await store.find(channel);
      if (stored === undefined) return [];
      channels.add(channel);
      return await entriesOf(stored, channel, announced);
    } catch (reason) {
      return [[channel, asError(reason).message]];
    }
  };
  const isOutage = groupsError !== undefined && brokers.some(({ address }) => address === undefined);
  const overdue = isOutage ? sleep(clock, OUTAGE_TIMEOUT_MS) : new Promise<void>(() => {});
  const loadInTime = (channel: string): ReturnType<typeof load> =>
    Promise.race([load(jobs!, channel), overdue.then(() => [[channel, 'the job store does not respond'] as const])]);
  const loaded = jobs === undefined ? [] : await Promise.all([...candidates].map(loadInTime));
  return { entries: new Map(loaded.flat()), channels };
}

async function entriesOf(
  stored: EngineQueue,
  channel: string,
  announced: AnnouncedWorkers,
): Promise<(readonly [string, StoredEntry])[]> {
  if (hasRole(channel, 'schedule')) return [];
  if (serviceOfSchedules(channel) !== undefined) return await schedulesIn(stored, channel, announced);
  const summary = await summarizeQueue(stored);
  const oldestWaiting = summary.unfinished === 0 ? undefined : await findOldestWaiting(stored);
  return [[channel, { channel, stored, summary, oldestWaiting }]];
}

async function findOldestWaiting(stored: EngineQueue): Promise<OldestWaiting | undefined> {
  const [job] = (await stored.list({ order: 'oldest', state: 'waiting', limit: 1 })).jobs;
  if (job === undefined) return undefined;
  const tenant = job.tenant === undefined ? undefined : await stored.tenants.get(job.tenant);
  const oldest = { sinceMs: Math.max(job.enqueuedAtMs, job.dueAtMs), kind: job.kind, tenant };
  if (tenant?.settings.isPaused !== true) return oldest;
  const { items } = await stored.tenants.list({ limit: JOB_LIMITS.pageSizeMax });
  const paused = [tenant, ...items.filter(({ name, settings }) => settings.isPaused === true && name !== tenant.name)];
  return { ...oldest, pausedJobs: sum(paused.map(({ counts }) => counts.waiting + counts.retrying)) };
}
