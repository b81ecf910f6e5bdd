import { channelFor } from '@trunkline/kernel';
import { isOnBrokers } from '../inventory/figures.js';
import { totalRate } from '../services/directory.js';
import { HISTORY_MS, STEP_MS, stepStart } from '../services/rate-history.js';
import type { CatalogEntry } from './catalog.js';
import type { Sample } from './sample.js';

const TREND_STEPS = 24;
/** A process that announces itself less often than this does not delay the charts any further. */
const REPORT_DELAY_MAX_MS = 30_000;

export interface WriteRate {
  readonly perSecond: number | undefined;
  readonly trend: readonly number[] | undefined;
}

/** The starts of the steps of the directory's history that every live process has reported, oldest first. */
export function reportedSteps({ directory, takenAtMs }: Sample): readonly number[] {
  const reportedMs = Math.min(takenAtMs, ...directory.processes().map(({ seenAtMs }) => seenAtMs));
  const untilMs = Math.max(reportedMs, takenAtMs - REPORT_DELAY_MAX_MS);
  const steps: number[] = [];
  const fromMs = Math.max(directory.historyStartMs + STEP_MS, untilMs - HISTORY_MS);
  for (let startMs = stepStart(fromMs); startMs + STEP_MS <= untilMs; startMs += STEP_MS) steps.push(startMs);
  return steps;
}

/**
 * How fast a contract is written to. End offsets include senders that do not announce themselves, but also transaction
 * markers and retries, so they replace the announced rate only if they are much higher.
 */
export function writeRate(sample: Sample, entry: Readonly<CatalogEntry>, steps: readonly number[]): WriteRate {
  const { offsetRates, directory, catalog } = sample;
  const high = channelFor(entry.name, 'high');
  const channels = entry.kind === 'queue' && catalog.has(high) ? [entry.name, high] : [entry.name];
  const stats = sample.queues?.queues.find(({ name }) => name === entry.name);
  // On a broker, the job store's own records take offsets too.
  const countsJobs =
    stats?.isStored !== true || (sample.cluster !== undefined && !isOnBrokers(sample.cluster, entry.name));
  const measured = countsJobs ? offsetRates.perSecond(channels) : stats.addedPerSecond;
  const announced = totalRate(entry.sends)?.perSecond;
  const series = [...entry.sendSeries.keys()];
  const hasOtherSenders = entry.kind === 'topic' && measured !== undefined && measured > 2 * (announced ?? 0) + 1;
  if (announced === undefined || hasOtherSenders) {
    return { perSecond: measured, trend: countsJobs ? unlessIdle(offsetRates.trend(channels)) : undefined };
  }
  const trend = steps.slice(-TREND_STEPS).map((startMs) => perSecond(directory.history.step(series, startMs).total));
  return { perSecond: announced, trend: unlessIdle(trend) };
}

/** Converts the count of one step to a rate. */
export function perSecond(count: number): number {
  return count / (STEP_MS / 1_000);
}

function unlessIdle(trend: readonly number[]): readonly number[] | undefined {
  return trend.some((value) => value > 0) ? trend.map((value) => Number(value.toPrecision(3))) : undefined;
}
