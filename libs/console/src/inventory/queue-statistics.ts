import { sharedChannels } from '@trunkline/bus/engine';
import { serviceOfSchedules } from '@trunkline/bus/internal';
import { asError, baseOf, channelFor, hasRole, isDelayLog, workersGroup } from '@trunkline/kernel';
import type { ConsoleContext } from '../core/context.js';
import type { DeadLetterCount } from '../dead-letters/api-types.js';
import type { QueueList, QueueStats, ScheduleStats } from '../queues/api-types.js';
import type { ChannelRange } from '../scan/window-reader.js';
import { DelayedJobCounter } from './delayed-jobs.js';
import { GroupControls } from './group-controls.js';
import { QueueRates } from './queue-rates.js';
import { type ClusterState, type Source, isOnBrokers, storedRanges, sum, unfinishedRanges } from './source.js';
import type { StoredEntry, StoredQueues } from './stored-queues.js';
import { Timestamps } from './timestamps.js';

/** What a queue's store knows about it. `added` is the sum of its end offsets. */
type Measurement = Omit<ScheduleStats, 'name' | 'title' | 'group' | 'isPaused' | 'deadLetters'> & {
  readonly added?: number;
};

/** What the workers of a queue have announced. */
export type WorkerActivity = Pick<QueueStats, 'running' | 'finishedPerSecond'> & { readonly announced?: number };

/** Computes the statistics of all queues and schedules from the state of the cluster. */
export class QueueStatistics {
  readonly #delayed: DelayedJobCounter;
  readonly #controls: GroupControls;
  readonly #oldest: Timestamps;
  readonly #lastTicks: Timestamps;
  readonly #rates = new QueueRates();

  constructor(
    private readonly context: Pick<ConsoleContext, 'engine' | 'sharedTopicPrefix' | 'signal' | 'logger'>,
    source: Source,
    private readonly activityOf: (queue: string) => WorkerActivity,
  ) {
    const shared = sharedChannels(context.sharedTopicPrefix);
    this.#delayed = new DelayedJobCounter(source, shared.delays);
    this.#controls = new GroupControls(source, shared.pauses.channel);
    this.#oldest = new Timestamps(source);
    this.#lastTicks = new Timestamps(source);
  }

  /** `declared` says for each queue that a process has declared whether it is tracked. */
  async compute(
    state: ClusterState,
    declared: ReadonlyMap<string, boolean>,
    { entries: stored, channels: owned }: StoredQueues,
    deadLetters: readonly DeadLetterCount[],
  ): Promise<QueueList> {
    const logNames = [...queueNames(state, declared)].filter(
      (name) => !stored.has(name) && !owned.has(name) && serviceOfSchedules(name) === undefined,
    );
    const [{ paused, limits }, measureLog] = await Promise.all([
      this.#controls.load(state, this.context.signal),
      this.#measureLogs(state, logNames),
    ]);
    const openLetters = new Map(deadLetters.map(({ group, open }) => [group, open]));
    const names = [...logNames, ...stored.keys()].sort();
    this.#rates.retain(new Set(names));
    const statsOf = (name: string): QueueStats & Pick<ScheduleStats, 'lastAtMs'> => {
      const group = workersGroup(name);
      const entry = stored.get(name);
      const { added, ...measured } =
        entry === undefined ? measureLog(name) : measureStored(state, entry, declared.get(name));
      const { unfinished } = measured;
      const hasRates = unfinished !== undefined && (added !== undefined || !hasRole(name, 'schedule'));
      const { running, finishedPerSecond } =
        measured.workers === 0 ? { running: 0, finishedPerSecond: 0 } : this.activityOf(name);
      const isStopped = paused.has(group) || measured.workers === 0;
      return {
        name,
        group,
        isPaused: paused.has(group),
        ...(limits.has(group) && { limits: limits.get(group) }),
        deadLetters: openLetters.get(group) ?? 0,
        ...(hasRates && { running }),
        ...measured,
        ...(hasRates &&
          this.#rates.record(name, { atMs: state.takenAtMs, added, unfinished, isStopped, finishedPerSecond })),
      };
    };
    return {
      queues: names.filter((name) => !hasRole(name, 'schedule')).map(statsOf),
      schedules: names
        .filter((name) => hasRole(name, 'schedule'))
        .map((name) => Object.assign(statsOf(name), { title: baseOf(name, 'schedule') })),
    };
  }

  async #measureLogs(state: ClusterState, names: readonly string[]): Promise<(name: string) => Measurement> {
    const { signal, logger } = this.context;
    // These figures need the messages themselves, which the console may not be allowed to read.
    const unknown = (reason: unknown): (() => undefined) => {
      logger.debug('the console cannot read the ages or due times of jobs', { error: asError(reason).message });
      return () => undefined;
    };
    const scheduleNames = names.filter((name) => hasRole(name, 'schedule'));
    const backlogs = new Map(names.map((name) => [name, backlogOf(state, name)]));
    const [delayedOf, oldestOf, lastTickOf] = await Promise.all([
      this.#delayed.count(state, signal).catch(unknown),
      this.#oldest.load([...backlogs.values()].flat(), signal).catch(unknown),
      this.#lastTicks
        .load(
          scheduleNames.flatMap((name) => lastOffsetOf(state, name) ?? []),
          signal,
        )
        .catch(unknown),
    ]);
    return (name) => {
      const workers = state.groups.get(workersGroup(name));
      const backlog = backlogs.get(name) ?? [];
      const unfinished = sum(backlog.map(({ lag }) => lag));
      const delayed = channelsOf(state, name).map(delayedOf);
      const last = hasRole(name, 'schedule') ? lastOffsetOf(state, name) : undefined;
      const known: Measurement = {
        isTracked: state.topics.has(channelFor(name, 'jobs')),
        delayed: delayed.includes(undefined) ? undefined : sum(delayed.map((each) => each?.count ?? 0)),
        nextDueAtMs: earliest(delayed.map((each) => each?.nextMs)),
        sharing: workers && (workers.type === 'share' || workers.type === 'leases' ? 'leases' : 'partitions'),
        lastAtMs: last && lastTickOf(last),
      };
      if (workers?.error !== undefined) return { ...known, groupError: workers.error };
      return {
        ...known,
        unfinished,
        oldestAtMs: unfinished === 0 ? undefined : earliest(backlog.map(oldestOf)),
        workers: workers?.memberCount ?? 0,
        added: sum(backlog.map(({ end }) => end)),
      };
    };
  }
}

function measureStored(state: ClusterState, entry: StoredEntry | string, isDeclaredTracked = false): Measurement {
  if (typeof entry === 'string') return { isTracked: isDeclaredTracked, isStored: true, groupError: entry };
  const { channel, summary, oldestWaiting } = entry;
  if ('name' in summary) {
    const { name: _name, ...figures } = summary;
    return { ...figures, isTracked: false, isStored: true, sharing: 'leases' };
  }
  const { jobs: _jobs, ...figures } = summary;
  // On a broker, the store's own records take offsets too.
  const offsetsCountJobs = !isOnBrokers(state, channel);
  return {
    ...figures,
    oldestWaiting,
    isStored: true,
    isTracked: isDeclaredTracked || summary.isTracked,
    nextDueAtMs: summary.nextDueAtMs ?? state.delayed?.get(channel)?.nextMs,
    sharing: 'leases',
    ...(offsetsCountJobs && { added: sum(storedRanges(state.topics.get(channel)).map(({ end }) => end)) }),
  };
}

/** The queues that exist. A Kafka topic does not say that it is one, so `declared` adds those that no worker has used. */
export function queueNames({ topics, groups }: ClusterState, declared: { has(name: string): boolean }): Set<string> {
  const isQueue = (name: string): boolean =>
    topics.get(name)?.isWork ??
    (topics.has(name) &&
      (declared.has(name) ||
        serviceOfSchedules(name) !== undefined ||
        groups.has(workersGroup(name)) ||
        topics.has(channelFor(workersGroup(name), 'dead')) ||
        topics.has(channelFor(name, 'jobs')) ||
        topics.has(channelFor(name, 'delays'))));
  return new Set([...topics.keys()].filter((name) => isQueue(name) && !isAuxiliary(name, isQueue)));
}

/** Whether a channel holds the delayed or high-priority jobs of other queues. */
export function isAuxiliary(name: string, isQueue: (name: string) => boolean): boolean {
  return isDelayLog(name) || (hasRole(name, 'high') && isQueue(baseOf(name, 'high')));
}

/** The channels of a queue. One with priorities has two. */
export function channelsOf({ topics }: ClusterState, queue: string): string[] {
  return [queue, channelFor(queue, 'high')].filter((channel) => topics.has(channel));
}

/** The offsets of a queue from its oldest unfinished job on. */
export function backlogOf(state: ClusterState, queue: string): ReturnType<typeof unfinishedRanges> {
  const group = state.groups.get(workersGroup(queue));
  return channelsOf(state, queue).flatMap((channel) => unfinishedRanges(state.topics.get(channel), group));
}

function lastOffsetOf({ topics }: ClusterState, schedule: string): ChannelRange | undefined {
  const [range] = storedRanges(topics.get(schedule));
  return range && { ...range, start: Math.max(range.start, range.end - 1) };
}

export function earliest(times: readonly (number | undefined)[]): number | undefined {
  const known = times.filter((timeMs) => timeMs !== undefined);
  return known.length === 0 ? undefined : Math.min(...known);
}
