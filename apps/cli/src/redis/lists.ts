import type { ChannelOverview } from '@trunkline/engine-redis';
import { baseOf, channelFor, hasRole, workersGroup } from '@trunkline/kernel';
import { sum } from '../core/lag.js';
import type { DeadLetterCount } from '../dead/format.js';
import type { ListedQueue, ListedSchedule } from '../queues/format.js';

/**
 * Lists the queues. Each includes its high-priority jobs, which have a separate channel. `paused` holds group names.
 */
export function queuesOf(
  channels: readonly ChannelOverview[],
  paused: ReadonlySet<string> = new Set(),
  dead: readonly DeadLetterCount[] = [],
): readonly ListedQueue[] {
  const queues = channels.filter(({ isWork, channel }) => isWork && !hasRole(channel, 'schedule'));
  const names = new Set(queues.map(({ channel }) => channel));
  const isHighPriority = (name: string): boolean => hasRole(name, 'high') && names.has(baseOf(name, 'high'));
  return [...names]
    .filter((name) => !isHighPriority(name))
    .map((queue) => {
      const group = workersGroup(queue);
      const own = queues.filter(({ channel }) => channel === queue || channel === channelFor(queue, 'high'));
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
    .filter(({ channel }) => hasRole(channel, 'schedule'))
    .map((each) => {
      const { channel, lastMs, nextMs } = each;
      return { schedule: baseOf(channel, 'schedule'), lastMs, nextMs, workers: workersOf([each], channel) };
    });
}

function workersOf(channels: readonly ChannelOverview[], queue: string): number {
  const groups = channels.flatMap((each) => each.groups).filter(({ group }) => group === workersGroup(queue));
  return Math.max(0, ...groups.map(({ members }) => members));
}
