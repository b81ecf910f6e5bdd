import { callList } from '../calls/call-views.js';
import { sum, sumIfKnown } from '../inventory/figures.js';
import type { QueueStats } from '../queues/api-types.js';
import { shownWaitMs } from '../history/wait-sampler.js';
import { backlogReasons } from '../queues/wait-reasons.js';
import { type CatalogEntry, consumerCount, isNeverRead, largestLag } from '../sampling/catalog.js';
import { reportedSteps, writeRate } from '../sampling/rates.js';
import { type Sample, hearsProcesses, oncePerSample } from '../sampling/sample.js';
import { instanceCount, totalRate } from '../services/directory.js';
import type { Overview, QueueSummary, TopicSummary } from './api-types.js';
import {
  callProblems,
  clusterProblems,
  deadLetterProblems,
  queueProblems,
  scheduleProblems,
} from './engine-problems.js';
import { failureProblems } from './failure-problems.js';
import { groupProblems } from './group-problems.js';
import { serviceProblems } from './service-problems.js';

export const overview = oncePerSample((sample): Overview => {
  const { unchecked, directory, deadLetters } = sample;
  const steps = reportedSteps(sample);
  const entries = [...sample.catalog.values()];
  const statistics = new Map(sample.queues?.queues.map((queue) => [queue.name, queue]));
  const topics = entries
    .filter(({ kind, isInternal }) => kind === 'topic' || isInternal)
    .map((topic) => topicSummary(sample, topic, steps));
  const queues = entries
    .filter(({ kind, isInternal }) => kind === 'queue' && !isInternal)
    .map((queue) => queueSummary(sample, queue, statistics.get(queue.name), steps));
  const { calls } = callList(sample);
  const problems = [
    ...clusterProblems(sample),
    ...serviceProblems(sample).toSorted((left, right) => (left.id < right.id ? -1 : 1)),
    ...queues.flatMap((queue) => queueProblems(sample, queue)),
    ...calls.flatMap(callProblems),
    ...failureProblems(sample),
    ...deadLetterProblems(sample),
    ...scheduleProblems(sample),
    ...groupProblems(sample),
  ].sort((left, right) => Number(right.severity === 'critical') - Number(left.severity === 'critical'));
  const processes = directory.processes();
  const isListed = sample.cluster !== undefined && sample.cluster.groupsError === undefined;
  const total = (values: readonly (number | undefined)[]): number | undefined => {
    const known = values.filter((value) => value !== undefined);
    return known.length > 0 || (values.length === 0 && isListed) ? sum(known) : undefined;
  };
  return {
    status: problems.length > 0 ? 'problems' : unchecked.length > 0 ? 'unknown' : 'healthy',
    problems,
    unchecked,
    totals: {
      ...(hearsProcesses(sample) && {
        services: new Set(processes.map(({ announcement }) => announcement.service)).size,
        instances: instanceCount(processes),
      }),
      eventsPerSecond: total(topics.filter(({ isInternal }) => !isInternal).map(({ perSecond }) => perSecond)),
      jobsPerSecond: total(queues.map(({ addedPerSecond }) => addedPerSecond)),
      callsPerSecond: total(calls.map(({ perSecond }) => perSecond)),
      waitingJobs: unchecked.some(({ area }) => area === 'Queues')
        ? undefined
        : total(queues.map(({ waiting }) => waiting)),
      deadLetters: deadLetters && sumIfKnown(deadLetters.map(({ open }) => open)),
    },
    topics,
    queues,
    calls,
  };
});

function topicSummary(sample: Sample, topic: Readonly<CatalogEntry>, steps: readonly number[]): TopicSummary {
  const { name, isInternal, readers, handlers, hasGroupList } = topic;
  const rate = writeRate(sample, topic, steps);
  // A new group may have neither offsets nor an assignment yet, and a broadcast subscriber has no group.
  const names = new Set([...readers.keys(), ...handlers.map(({ handler, series }) => handler.group ?? series)]);
  return {
    name,
    isInternal,
    partitions: topic.topic?.partitions.length,
    ...rate,
    readers: hasGroupList ? names.size : undefined,
    lag: largestLag([...readers.values()]),
    isUnread: isNeverRead(topic, topic.sendSeries.size > 0 || rate.trend !== undefined),
  };
}

function queueSummary(
  sample: Sample,
  queue: Readonly<CatalogEntry>,
  statistics: QueueStats | undefined,
  steps: readonly number[],
): QueueSummary {
  const { perSecond, trend } = writeRate(sample, queue, steps);
  const workers = consumerCount(queue);
  const handlers = workers === 0 ? [] : queue.handlers.map(({ handler }) => handler);
  const running = sum(handlers.map(({ inFlight }) => inFlight));
  const waiting = statistics?.unfinished === undefined ? undefined : Math.max(0, statistics.unfinished - running);
  const waitMs = statistics && waiting !== 0 ? shownWaitMs(statistics, handlers, sample.takenAtMs) : undefined;
  return {
    name: queue.name,
    addedPerSecond: perSecond,
    attempts: totalRate(queue.handlers),
    trend,
    waiting,
    oldestWaitingMs: waitMs,
    waitReason: statistics && waiting !== 0 ? whyWaiting(sample, queue, statistics) : undefined,
    workers,
    isPaused: statistics?.isPaused ?? false,
  };
}

function whyWaiting({ takenAtMs }: Sample, queue: Readonly<CatalogEntry>, statistics: QueueStats): string | undefined {
  if (statistics.unfinished === undefined) return undefined;
  const handlers = queue.handlers.map(({ handler }) => handler);
  const { oldestWaiting, oldestWaitingMs = 0, isPaused } = statistics;
  // A job that could start is not held by its tenant, even if an older job is.
  const job = oldestWaiting && oldestWaitingMs > 0 ? { ...oldestWaiting, tenant: undefined } : oldestWaiting;
  const reasons = backlogReasons({ ...statistics, oldestWaiting: job }, handlers, takenAtMs);
  if (reasons.length > 0) return reasons.map(({ text }) => text).join(' ');
  return isPaused ? 'The queue is paused.' : 'It is in a backoff, or a worker has taken it.';
}
