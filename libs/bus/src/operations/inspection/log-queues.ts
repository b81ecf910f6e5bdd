import { channelFor, workersGroup } from '@trunkline/kernel';
import type { ChannelRange, ServerState } from '../../core/port/inspection.js';
import { type UnfinishedRange, offsetsUnknown, storedRanges, tailsOf, unfinishedRanges } from './ranges.js';
import type { Timestamps } from './timestamps.js';

/** A queue or a schedule of the log-based store. A figure is undefined if it is unknown, and `error` then says why. */
export interface LogQueue {
  /** The offsets from its oldest unfinished job on. */
  readonly backlog: readonly UnfinishedRange[] | undefined;
  readonly unfinished: number | undefined;
  readonly workers: number | undefined;
  /** Undefined until a worker has started. */
  readonly sharing: 'leases' | 'partitions' | undefined;
  readonly error: string | undefined;
}

/** `state` must include the queue's channels with their offsets, and the group of its workers. */
export function logQueue(state: ServerState, name: string): LogQueue {
  const group = state.groups.get(workersGroup(name));
  // A group that is missing from an incomplete list may have finished any number of jobs.
  const listError = group === undefined ? state.groupsError : undefined;
  const ranges = channelsOf(state, name).map((channel) => unfinishedRanges(state.topics.get(channel), group));
  const backlog = listError === undefined && ranges.every((each) => each !== undefined) ? ranges.flat() : undefined;
  return {
    backlog,
    unfinished: backlog?.reduce((total, { lag }) => total + lag, 0),
    workers: group === undefined && listError === undefined ? 0 : group?.memberCount,
    sharing: group && (group.type === 'share' || group.type === 'leases' ? 'leases' : 'partitions'),
    error: listError ?? group?.error ?? (backlog === undefined ? offsetsUnknown(name).detail : undefined),
  };
}

/** Resolves with a function that gives the time of a schedule's last tick. */
export async function lastTicks(
  timestamps: Timestamps,
  { topics }: ServerState,
  schedules: readonly string[],
  signal: AbortSignal,
): Promise<(schedule: string) => number | undefined> {
  const tailOf = (name: string): ChannelRange[] => tailsOf(storedRanges(topics.get(name)) ?? [], 1).slice(0, 1);
  const timeOf = await timestamps.load(schedules.flatMap(tailOf), signal);
  return (name) => topics.get(name)?.lastAtMs ?? tailOf(name).map(timeOf)[0];
}

/** The channels of a queue. One with priorities has two. */
export function channelsOf({ topics }: ServerState, queue: string): string[] {
  return [queue, channelFor(queue, 'high')].filter((channel) => topics.has(channel));
}
