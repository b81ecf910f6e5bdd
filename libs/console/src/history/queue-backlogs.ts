import { type ServerState, type EngineQueue, engineFor } from '@trunkline/bus/engine';
import {
  Timestamps,
  earliest,
  logQueue,
  schedulesIn,
  serviceOfSchedules,
  unfinishedJobs,
} from '@trunkline/bus/internal';
import { channelFor, hasRole, workersGroup } from '@trunkline/kernel';
import type { ConsoleContext } from '../core/context.js';
import type { Inventory } from '../inventory/inventory.js';
import { isAuxiliary } from '../inventory/queue-statistics.js';
import { isOffline, sum } from '../inventory/figures.js';
import type { QueueStats } from '../queues/api-types.js';
import type { ServiceDirectory } from '../services/directory.js';

/** What the history needs to know about a queue or a schedule. */
export type Backlog = Pick<QueueStats, 'name' | 'workers' | 'unfinished' | 'oldestWaitingMs' | 'oldestAtMs'>;

/** Measures the backlogs of all queues, without the dead letters, delays, pauses and limits that the screens show. */
export class QueueBacklogs {
  readonly #oldest: Timestamps;

  constructor(
    private readonly context: Pick<ConsoleContext, 'engine' | 'signal'>,
    private readonly directory: ServiceDirectory,
    private readonly inventory: Inventory,
  ) {
    this.#oldest = new Timestamps(inventory.inspector);
  }

  /** A queue that cannot be read is left out. */
  async measure(): Promise<readonly Backlog[]> {
    const listed = await engineFor(this.context.engine, 'rest').capabilities.admin.workChannels?.();
    if (listed === undefined) return await this.#fromCluster(await this.inventory.cluster());
    const channels = new Set(listed.map(({ channel }) => channel));
    const queues = listed.filter(({ channel }) => !isAuxiliary(channel, (name) => channels.has(name)));
    return await fulfilled(
      queues.map(async ({ channel, withoutBacklog }) => {
        if (withoutBacklog === undefined) return (await this.#stored(channel)) ?? (await this.#log(channel, channels));
        return this.#namesIn(channel).map((name) => ({ name, unfinished: 0, workers: withoutBacklog.workers }));
      }),
    );
  }

  /** The queue or the running schedules that a channel of the job store holds. */
  #namesIn(channel: string): readonly string[] {
    const service = serviceOfSchedules(channel);
    if (service === undefined) return hasRole(channel, 'schedule') ? [] : [channel];
    const names = new Set(this.directory.handlers().map(({ handler }) => handler.channel));
    return [...names].filter((name) => name.startsWith(`${service}.`) && hasRole(name, 'schedule'));
  }

  /** Undefined unless the job store owns the channel. */
  async #stored(channel: string): Promise<readonly Backlog[] | undefined> {
    const stored = await this.context.engine.capabilities.jobs?.find(channel);
    const service = serviceOfSchedules(channel);
    if (stored === undefined) return service === undefined ? undefined : [];
    if (service === undefined) return hasRole(channel, 'schedule') ? [] : [await storedBacklog(channel, stored)];
    const entries = await schedulesIn(stored, channel, (name) => this.directory.handlers(name).length);
    return entries.map(([name, { summary }]) => ({ ...summary, name }));
  }

  async #log(name: string, existing: ReadonlySet<string>): Promise<readonly Backlog[]> {
    const { lag, oldestUnfinished, members } = engineFor(this.context.engine, 'rest').capabilities;
    const group = workersGroup(name);
    const channels = [name, channelFor(name, 'high')].filter((channel) => existing.has(channel));
    const unfinished = sum(await Promise.all(channels.map((channel) => lag(channel, group))));
    const times = unfinished === 0 ? [] : await Promise.all(channels.map((each) => oldestUnfinished(each, group)));
    const workers = await members.count(name, group);
    return [{ name, unfinished, oldestAtMs: earliest(times), workers }];
  }

  /** On brokers, only the groups show which topics are queues. */
  async #fromCluster(state: ServerState): Promise<readonly Backlog[]> {
    if (state.groupsError !== undefined) throw new Error(state.groupsError);
    // A request for a partition without a leader would be retried until the timeout.
    const isOnline = (name: string): boolean => state.topics.get(name)?.partitions.some(isOffline) !== true;
    const onLog: string[] = [];
    const stored = await fulfilled(
      [...(await this.inventory.queueNames(state))].filter(isOnline).map(async (name) => {
        const backlogs = await this.#stored(name);
        if (backlogs === undefined) onLog.push(name);
        return backlogs ?? [];
      }),
    );
    const queues = onLog.map((name) => ({ name, ...logQueue(state, name) })).filter(({ error }) => error === undefined);
    const ranges = queues.flatMap(({ backlog }) => backlog ?? []);
    // The console may not be allowed to read the jobs themselves.
    const oldestOf = await this.#oldest.load(ranges, this.context.signal).catch(() => undefined);
    const logs = queues.map(({ name, workers, unfinished, backlog = [] }) => {
      return { name, workers, unfinished, oldestAtMs: oldestOf && earliest(backlog.map(oldestOf)) };
    });
    return [...stored, ...logs];
  }
}

async function storedBacklog(name: string, stored: EngineQueue): Promise<Backlog> {
  const { counts, workers, oldestWaitingMs } = await stored.stats();
  return { name, workers, unfinished: unfinishedJobs({ counts }), oldestWaitingMs };
}

async function fulfilled(lists: readonly Promise<readonly Backlog[]>[]): Promise<readonly Backlog[]> {
  return (await Promise.allSettled(lists)).flatMap((list) => (list.status === 'fulfilled' ? list.value : []));
}
