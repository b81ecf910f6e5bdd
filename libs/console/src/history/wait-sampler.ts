import type { AnnouncedHandler } from '@trunkline/bus/engine';
import { asError, sleep } from '@trunkline/kernel';
import type { ConsoleContext } from '../core/context.js';
import type { Inventory } from '../inventory/inventory.js';
import { sum } from '../inventory/figures.js';
import { postponedWait } from '../queues/limit-waits.js';
import type { ServiceDirectory } from '../services/directory.js';
import { OutcomeSum } from '../services/outcomes.js';
import { type Backlog, QueueBacklogs } from './queue-backlogs.js';

const INTERVAL_MS = 20_000;

/** Records the waiting time of every queue until the console closes, whether or not it has a viewer. Never rejects. */
export async function sampleWaits(
  { engine, clock, logger, signal }: ConsoleContext,
  directory: ServiceDirectory,
  inventory: Inventory,
): Promise<void> {
  const backlogs = new QueueBacklogs({ engine, signal }, directory, inventory);
  inventory.onQueues = ({ queues, schedules }) => recordWaits(directory, [...queues, ...schedules], clock.nowMs());
  await directory.ready();
  await sleep(clock, INTERVAL_MS, signal);
  while (!signal.aborted) {
    try {
      recordWaits(directory, await backlogs.measure(), clock.nowMs());
    } catch (reason) {
      // The charts show a gap, and the overview reports the cause.
      logger.debug('the console cannot measure the waiting times of jobs', { error: asError(reason).message });
    }
    await sleep(clock, INTERVAL_MS, signal);
  }
}

function recordWaits(directory: ServiceDirectory, backlogs: readonly Backlog[], nowMs: number): void {
  for (const stats of backlogs) {
    const { name, workers } = stats;
    const handlers = workers === 0 ? [] : directory.handlers(name).map(({ handler }) => handler);
    const waitMs = shownWaitMs(stats, handlers, nowMs);
    if (waitMs !== undefined) directory.day.addWait(name, waitMs, nowMs);
    // No process reports on a queue without workers, but its throughput is known.
    if (workers === 0) directory.day.addOutcomes({ kind: 'queue', name }, new OutcomeSum(), nowMs - 1, nowMs);
  }
}

/** Unlike {@link longestWaitMs}, which autoscalers read, it includes the jobs that wait in the store for a rate limit. */
export function shownWaitMs(stats: Backlog, handlers: readonly AnnouncedHandler[], atMs: number): number | undefined {
  const waitMs = longestWaitMs(stats, sum(handlers.map(({ inFlight }) => inFlight)), atMs);
  return waitMs === undefined ? undefined : Math.max(waitMs, postponedWait(handlers, atMs)?.waitMs ?? 0);
}

/** Only for a queue of the job store is it known which jobs wait. Otherwise the oldest unfinished one counts. */
export function longestWaitMs(stats: Backlog, running: number, atMs: number): number | undefined {
  const { unfinished, oldestWaitingMs, oldestAtMs } = stats;
  if (unfinished === undefined) return undefined;
  if (oldestWaitingMs !== undefined) return oldestWaitingMs;
  if (unfinished <= running) return 0;
  return oldestAtMs === undefined ? undefined : atMs - oldestAtMs;
}
