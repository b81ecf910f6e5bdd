import { channelFor } from '@trunkline/kernel';
import type { BusContext } from '../../core/context.js';
import { readHistory } from '../../engine-kit/read-history.js';
import { timeOfTick } from '../schedules/tick-time.js';
import type { ScheduleDefinition, ScheduleRunner } from '../queue-backend.js';
import { hasOverdue } from './due-jobs.js';
import { MovingSource, type QueueMove, type WorkerMoveDependencies } from './moving-source.js';

/** The periods in which the latest tick is searched, so that a frequent schedule does not read all its ticks. */
const LOOK_BACK_MS = [60_000, 3_600_000, Infinity];

type Dependencies = WorkerMoveDependencies & Pick<BusContext, 'engine'>;

/**
 * A schedule whose channel of ticks moves like a queue. The channel has drained by then, so the schedule continues after
 * its latest tick, and the ticks in its delay log are not needed.
 */
export function movingSchedule(deps: Dependencies, move: QueueMove, schedule: ScheduleDefinition): ScheduleRunner {
  const before = deps.logStore.schedule(schedule);
  const createdMs = deps.clock.nowMs();
  let runner = before;
  let hasRunOnLog = false;
  let mayHaveMissedTick = true;
  const source = new MovingSource(deps, move, schedule.ticks, {
    before: {
      ...before.source,
      subscribe: (options, deliver) => {
        hasRunOnLog = true;
        return before.source.subscribe(options, deliver);
      },
    },
    // The service's queue may be missing while topics are not created, or this process may lack the rights for it.
    check: () => move.open(),
    // A time that passed while no process ran gets its late run only from the tick in the delay log.
    hasOverdue: async () =>
      (mayHaveMissedTick &&= await hasOverdue(deps, channelFor(schedule.ticks.name, 'delays'), createdMs)),
    after: async (store) => {
      const latestMs = (await latestTick(deps, schedule.ticks.name)) ?? createdMs;
      before.stop?.();
      // An earlier tick may be from another recurrence, and a late run would already have made up for it.
      runner = store.schedule({ ...schedule, resumesAfterMs: hasRunOnLog ? Math.max(latestMs, createdMs) : latestMs });
      return runner.source;
    },
  });
  return { source, tick: (run, message) => runner.tick(run, message) };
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
