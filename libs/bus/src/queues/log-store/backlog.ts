import { workersGroup } from '@trunkline/kernel';
import { type Channels, channelsOf } from '../../core/channels.js';
import type { BusContext } from '../../core/context.js';
import type { Backlog } from '../../core/monitoring/metrics.js';
import type { AnyQueue } from '../queue-backend.js';

/** The backlog of a queue, from the position of its workers' group. */
export async function readBacklog(
  { engine, clock, channels }: Pick<BusContext, 'engine' | 'clock'> & { readonly channels: Channels },
  queue: AnyQueue,
): Promise<Backlog> {
  const { lag, oldestUnfinished } = engine.capabilities;
  await channels.ready(queue);
  const group = workersGroup(queue.name);
  const parts = await Promise.all(
    channelsOf(queue).map(async ({ channel }) => {
      const jobs = await lag(channel, group);
      if (jobs === 0) return { jobs, ageMs: 0 };
      try {
        const atMs = await oldestUnfinished(channel, group);
        return { jobs, ageMs: atMs === undefined ? 0 : Math.max(0, clock.nowMs() - atMs) };
      } catch {
        return { jobs, ageMs: NaN }; // The age needs a record, which this process may not be allowed to read.
      }
    }),
  );
  const oldestWaitingMs = Math.max(...parts.map(({ ageMs }) => ageMs));
  return {
    jobs: parts.reduce((sum, { jobs }) => sum + jobs, 0),
    oldestWaitingMs: Number.isNaN(oldestWaitingMs) ? undefined : oldestWaitingMs,
  };
}
