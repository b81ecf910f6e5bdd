import type { QueueStats } from '../../../../libs/console/src/queues/api-types.js';
import { formatDuration } from '../ui/format.js';

/** A queue that keeps up does not shrink either, so a backlog is reported only once a job has waited this long. */
const REPORTED_WAIT_MS = { growing: 10_000, steady: 60_000 };

/** The time to drain, or why there is none. */
export function drainText(stats: QueueStats): string {
  const { unfinished, running = 0, drainMs, addedPerSecond = 0, finishedPerSecond, isPaused, workers } = stats;
  if (!unfinished) return '–';
  if (isPaused || workers === 0) return 'Stopped';
  if (unfinished <= running) return 'None waiting';
  const runnable = unfinished - (stats.oldestWaiting?.pausedJobs ?? 0);
  if (runnable <= 0) return 'Stopped';
  // A backlog that has shrunk through cancellations does not go on shrinking, so workers must report finished jobs.
  if (drainMs !== undefined && finishedPerSecond !== 0) return formatDuration((drainMs * runnable) / unfinished);
  if (drainMs !== undefined || finishedPerSecond === undefined) return 'Measuring';
  // A job of unknown age counts as old.
  const waitedMs = Date.now() - (stats.oldestWaiting?.sinceMs ?? stats.oldestAtMs ?? 0);
  const trend = addedPerSecond > finishedPerSecond ? 'growing' : 'steady';
  return waitedMs < REPORTED_WAIT_MS[trend] ? '–' : 'Not shrinking';
}
