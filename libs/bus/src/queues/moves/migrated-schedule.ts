import { channelFor } from '@trunkline/kernel';
import type { BusContext } from '../../core/context.js';
import { readHistory } from '../../engine-kit/read-history.js';
import type { ScheduleStore } from '../queue-backend.js';
import { timeOfTick } from '../schedules/tick-time.js';
import { dueAtMsOf, readDueJobs } from './due-jobs.js';

/** The periods in which the latest tick is searched, so that a frequent schedule does not read all its ticks. */
const LOOK_BACK_MS = [60_000, 3_600_000, Infinity];

type Dependencies = Pick<BusContext, 'engine' | 'clock'>;

/**
 * The store of a schedule whose own channel of `ticks` has been migrated. That channel had drained, so the schedule
 * continues after its latest tick there, and a time that has passed since gets its late run.
 */
export async function afterMigration(deps: Dependencies, store: ScheduleStore, ticks: string): Promise<ScheduleStore> {
  await deps.engine.capabilities.jobs?.moves.finish(ticks); // The process that took the channel may have crashed.
  const resumesAfterMs = (await latestTick(deps, ticks)) ?? (await firstDelayedTick(deps, ticks)) - 1;
  const resumption = resumesAfterMs < deps.clock.nowMs() && { resumesAfterMs };
  return { schedule: (schedule) => store.schedule({ ...schedule, ...resumption }) };
}

async function latestTick(deps: Dependencies, channel: string): Promise<number | undefined> {
  for (const lookBackMs of LOOK_BACK_MS) {
    let latestMs = 0;
    const since = { timeMs: Math.max(0, deps.clock.nowMs() - lookBackMs) };
    for await (const tick of readHistory(deps, channel, { since })) latestMs = Math.max(latestMs, timeOfTick(tick));
    if (latestMs > 0) return latestMs;
  }
  return undefined;
}

/** For a schedule that has not run within the retention of its ticks. Infinity if no tick is due. */
async function firstDelayedTick(deps: Dependencies, channel: string): Promise<number> {
  const { jobs, hasChannel } = deps.engine.capabilities;
  const native = await jobs?.moves.delayed?.(channel, 1);
  if (native !== undefined) return native.messages[0]?.notBeforeMs ?? Infinity;
  const log = channelFor(channel, 'delays');
  const [first] = (await hasChannel(log)) ? await readDueJobs(deps, log) : [];
  return first === undefined ? Infinity : dueAtMsOf(first);
}
