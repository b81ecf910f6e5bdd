import {
  type JobStore,
  type QueueSummary,
  type ScheduleSummary,
  type StoredQueue,
  serviceOfSchedules,
  summarizeQueue,
  summarizeSchedules,
} from '@trunkline/bus/engine';
import { asError } from '@trunkline/kernel';
import type { ConsoleContext } from '../core/context.js';

export const SCHEDULE_SUFFIX = '.schedule';

/** A queue or a schedule whose jobs belong to the engine's job store. */
export interface StoredEntry {
  readonly channel: string;
  readonly stored: StoredQueue;
  /** A schedule shares its channel with the others of its service. */
  readonly summary: QueueSummary | ScheduleSummary;
}

/** By the name of the queue. A string says why the store could not describe it. */
export type StoredQueues = ReadonlyMap<string, StoredEntry | string>;

/** Describes those of `channels` that the job store owns. A schedule gets the name that it has on the log-based store. */
export async function loadStoredQueues(
  { engine }: Pick<ConsoleContext, 'engine'>,
  channels: Iterable<string>,
): Promise<StoredQueues> {
  const { jobs } = engine.capabilities;
  if (jobs === undefined) return new Map();
  const loads = [...channels].map((channel) =>
    entriesOf(jobs, channel).catch((reason: unknown) => [[channel, asError(reason).message] as const]),
  );
  return new Map<string, StoredEntry | string>((await Promise.all(loads)).flat());
}

async function entriesOf(jobs: JobStore, channel: string): Promise<(readonly [string, StoredEntry])[]> {
  const stored = await jobs.find(channel);
  if (stored === undefined) return [];
  const service = serviceOfSchedules(channel);
  if (service === undefined) return [[channel, { channel, stored, summary: await summarizeQueue(stored) }]];
  const schedules = await summarizeSchedules(stored);
  return schedules.map((summary) => [`${service}.${summary.name}${SCHEDULE_SUFFIX}`, { channel, stored, summary }]);
}
