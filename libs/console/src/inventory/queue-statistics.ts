import { type ServerState, type Inspector, sharedChannels } from '@trunkline/bus/engine';
import {
  COUNTED_DELAYS_MAX,
  DelayedJobCounter,
  GroupControls,
  Timestamps,
  earliest,
  lastTicks,
  logQueue,
  serviceOfSchedules,
  storedRanges,
} from '@trunkline/bus/internal';
import { asError, baseOf, channelFor, hasRole, isDelayLog, workersGroup } from '@trunkline/kernel';
import type { ConsoleContext } from '../core/context.js';
import type { DeadLetterCount } from '../dead-letters/api-types.js';
import type { QueueList, QueueStats, ScheduleStats } from '../queues/api-types.js';
import { QueueRates } from './queue-rates.js';
import { isOnBrokers, sum } from './figures.js';
import type { StoredEntry, StoredQueues } from './stored-queues.js';

/** What one count of the delayed jobs may keep in memory and read. */
const DELAYS_BUDGET = { records: COUNTED_DELAYS_MAX, bytes: 33_554_432 };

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
    inspector: Inspector,
    private readonly activityOf: (queue: string) => WorkerActivity,
  ) {
    this.#delayed = new DelayedJobCounter(inspector, DELAYS_BUDGET);
    this.#controls = new GroupControls(inspector, sharedChannels(context.sharedTopicPrefix).pauses.channel);
    this.#oldest = new Timestamps(inspector);
    this.#lastTicks = new Timestamps(inspector);
  }

  /** `declared` says for each queue that a process has declared whether it is tracked. */
  async compute(
    state: ServerState,
    declared: ReadonlyMap<string, boolean>,
    { entries: stored, channels: owned }: StoredQueues,
    deadLetters: readonly DeadLetterCount[],
  ): Promise<QueueList> {
    const logNames = [...queueNames(state, declared)].filter(
      (name) => !stored.has(name) && !owned.has(name) && serviceOfSchedules(name) === undefined,
    );
    const pausesError = this.#controls.whyUnavailable(state);
    const warnings = [
      state.groupsError && `Log-based queues may be missing, because ${state.groupsError}`,
      pausesError && `Pauses and limits are unknown, because ${pausesError}`,
    ].filter((warning) => warning !== undefined);
    const [controls, measureLog] = await Promise.all([
      pausesError === undefined ? this.#controls.load(state, this.context.signal) : undefined,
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
      const isPaused = controls?.paused.has(group);
      const isStopped = isPaused === true || measured.workers === 0;
      return {
        name,
        group,
        isPaused,
        pausesError,
        ...(controls?.limits.has(group) && { limits: controls.limits.get(group) }),
        deadLetters: openLetters.has(group) ? openLetters.get(group) : 0,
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
      ...(warnings.length > 0 && { warnings }),
    };
  }

  async #measureLogs(state: ServerState, names: readonly string[]): Promise<(name: string) => Measurement> {
    const { signal, logger } = this.context;
    // These figures need the messages themselves, which the console may not be allowed to read.
    const unknown = (reason: unknown): (() => undefined) => {
      logger.debug('the console cannot read the ages or due times of jobs', { error: asError(reason).message });
      return () => undefined;
    };
    const schedules = names.filter((name) => hasRole(name, 'schedule'));
    const queues = new Map(names.map((name) => [name, logQueue(state, name)]));
    const backlogs = [...queues.values()].flatMap(({ backlog }) => backlog ?? []);
    const [delayedOf, oldestOf, lastTickOf] = await Promise.all([
      this.#delayed.count(state, signal).catch(unknown),
      this.#oldest.load(backlogs, signal).catch(unknown),
      lastTicks(this.#lastTicks, state, schedules, signal).catch(unknown),
    ]);
    return (name) => {
      const { backlog = [], unfinished, workers, sharing, error } = queues.get(name)!;
      const delayed = delayedOf(name);
      const known: Measurement = {
        isTracked: state.topics.has(channelFor(name, 'jobs')),
        delayed: delayed?.count,
        nextDueAtMs: delayed?.nextMs,
        sharing,
        lastAtMs: hasRole(name, 'schedule') ? lastTickOf(name) : undefined,
      };
      if (error !== undefined) return { ...known, groupError: error };
      return {
        ...known,
        unfinished,
        oldestAtMs: unfinished === 0 ? undefined : earliest(backlog.map(oldestOf)),
        workers,
        added: sum(backlog.map(({ end }) => end)),
      };
    };
  }
}

function measureStored(state: ServerState, entry: StoredEntry | string, isDeclaredTracked = false): Measurement {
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
    ...(offsetsCountJobs && { added: sum((storedRanges(state.topics.get(channel)) ?? []).map(({ end }) => end)) }),
  };
}

/** The queues that exist. A Kafka topic does not say that it is one, so `declared` adds those that no worker has used. */
export function queueNames({ topics, groups }: ServerState, declared: { has(name: string): boolean }): Set<string> {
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
