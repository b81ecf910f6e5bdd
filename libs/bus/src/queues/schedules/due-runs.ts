import { JOB_LIMITS, type JobState } from '@trunkline/job-store';
import { channelFor, workersGroup } from '@trunkline/kernel';
import type { BusContext } from '../../core/context.js';
import type { EngineQueue } from '../../core/port/job-store.js';
import { readHistory } from '../../engine-kit/read-history.js';
import { DELAY_MS_MAX } from '../../pipeline/send/job-options.js';
import { timeOfTick } from './tick-time.js';
import { type StoreSelector } from '../store-selector.js';
import type { Recurrence } from './recurrence.js';
import { ticksOf } from './schedule.js';

/** Manual and redriven runs may follow the last regular tick. */
const LOOK_BACK_TICKS = 16;

export interface DueRunsDependencies extends Pick<BusContext, 'engine' | 'clock' | 'groupService'> {
  readonly stores: StoreSelector;
}

/** Tells a process that does not run a schedule whether a worker is needed for it. It creates and sends nothing. */
export class DueRuns {
  readonly channel: string;
  readonly #createdMs: number;
  /** On the log-based store: when the newest tick that was read had arrived. */
  #lastTickMs: number | undefined;

  constructor(
    private readonly deps: DueRunsDependencies,
    private readonly name: string,
    private readonly recurrence: Recurrence,
  ) {
    this.channel = ticksOf(deps.groupService, name).name;
    this.#createdMs = deps.clock.nowMs();
  }

  /** The runs that are due or in progress. A schedule without a next tick counts as 1, because only a worker adds it. */
  async count(): Promise<number> {
    const { engine, clock, stores, groupService } = this.deps;
    const store = await stores.find(channelFor(groupService, 'schedules'));
    const stored = store && (await this.#countStored(store.open.stored));
    if (stored !== undefined) return stored;
    if (await engine.capabilities.hasChannel(this.channel)) return await this.#countOnLog();
    return Number(this.#nextAfter(clock.nowMs()) <= clock.nowMs() + DELAY_MS_MAX);
  }

  /** Undefined if the store has no unfinished tick. The states are read in the order in which a tick passes them. */
  async #countStored(stored: EngineQueue): Promise<number | undefined> {
    const count = async (state: JobState): Promise<number> =>
      (await stored.list({ order: 'oldest', state, kind: this.name, limit: JOB_LIMITS.pageSizeMax })).jobs.length;
    const delayed = await count('delayed');
    const due = (await count('waiting')) + (await count('running')) + (await count('retrying'));
    return delayed + due === 0 ? undefined : due;
  }

  /** Workers move a delayed tick into its channel, so without them only the recurrence shows that one is due. */
  async #countOnLog(): Promise<number> {
    const { engine, clock } = this.deps;
    const isDue = (): boolean => this.#nextAfter(this.#lastTickMs ?? this.#createdMs) <= clock.nowMs();
    if (this.#lastTickMs === undefined || isDue()) await this.#readLastTick();
    const lag = await engine.capabilities.lag(this.channel, workersGroup(this.channel));
    return lag === 0 ? Number(isDue()) : lag;
  }

  async #readLastTick(): Promise<void> {
    const [range] = await this.deps.engine.capabilities.admin.offsetRanges(this.channel);
    if (range === undefined || range.start === range.end) return;
    const since = { offset: Math.max(range.start, range.end - LOOK_BACK_TICKS) };
    for await (const tick of readHistory(this.deps, this.channel, { since })) {
      const atMs = timeOfTick(tick);
      // A late tick makes up for the times before its arrival.
      if (atMs > 0) this.#lastTickMs = Math.max(this.#lastTickMs ?? 0, atMs, tick.timestampMs);
    }
  }

  #nextAfter(timeMs: number): number {
    return this.recurrence.next(timeMs) ?? Infinity;
  }
}
