import type { ChannelOverview } from '@trunkline/engine-redis';
import { workersGroup } from '@trunkline/kernel';
import { sum } from '../core/lag.js';
import type { DeadLetterCount } from '../dead/format.js';
import type { ListedQueue, ListedSchedule } from '../queues/format.js';

const HIGH = '.high';
const SCHEDULE = '.schedule';

/**
 * Lists the queues. Each includes its high-priority jobs, which have a separate channel. `paused` holds group names.
 */
export function queuesOf(
  channels: readonly ChannelOverview[],
  paused: ReadonlySet<string> = new Set(),
  dead: readonly DeadLetterCount[] = [],
): readonly ListedQueue[] {
  const queues = channels.filter(({ isWork, channel }) => isWork && !channel.endsWith(SCHEDULE));
  const names = new Set(queues.map(({ channel }) => channel));
  const isHighPriority = (name: string): boolean => name.endsWith(HIGH) && names.has(name.slice(0, -HIGH.length));
  return [...names]
    .filter((name) => !isHighPriority(name))
    .map((queue) => {
      const group = workersGroup(queue);
      const own = queues.filter(({ channel }) => channel === queue || channel === `${queue}${HIGH}`);
      const letters = dead.find((each) => each.group === group);
      const sharing = own.flatMap(({ groups }) => groups).find((each) => each.group === group)?.sharing;
      return {
        queue,
        // If the worker group does not exist yet, every message is pending.
        open: sum(own.map(({ groups, messages }) => groups.find((each) => each.group === group)?.lag ?? messages)),
        workers: workersOf(own, queue),
        delayed: sum(own.map(({ delayed }) => delayed)),
        paused: paused.has(group),
        dead: (letters?.letters ?? 0) - (letters?.redriven ?? 0),
        ...(sharing !== undefined && { sharing }),
      };
    });
}

export function schedulesOf(channels: readonly ChannelOverview[]): readonly ListedSchedule[] {
  return channels
    .filter(({ channel }) => channel.endsWith(SCHEDULE))
    .map((each) => {
      const { channel, lastMs, nextMs } = each;
      return { schedule: channel.slice(0, -SCHEDULE.length), lastMs, nextMs, workers: workersOf([each], channel) };
    });
}

function workersOf(channels: readonly ChannelOverview[], queue: string): number {
  const groups = channels.flatMap((each) => each.groups).filter(({ group }) => group === workersGroup(queue));
  return Math.max(0, ...groups.map(({ members }) => members));
}
