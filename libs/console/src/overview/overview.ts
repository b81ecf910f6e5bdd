import { callList } from '../calls/call-views.js';
import { sum } from '../inventory/source.js';
import type { QueueStats } from '../queues/api-types.js';
import { backlogReasons } from '../queues/wait-reasons.js';
import { type CatalogEntry, consumerCount, isNeverRead } from '../sampling/catalog.js';
import { reportedSteps, writeRate } from '../sampling/rates.js';
import { type Sample, oncePerSample } from '../sampling/sample.js';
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
  const { takenAtMs, unchecked, directory, deadLetters } = sample;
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
  const total = (values: readonly (number | undefined)[]): number | undefined => {
    const known = values.filter((value) => value !== undefined);
    return known.length === 0 && (values.length > 0 || sample.cluster === undefined) ? undefined : sum(known);
  };
  return {
    sampledAtMs: takenAtMs,
    status: problems.length > 0 ? 'problems' : unchecked.length > 0 ? 'unknown' : 'healthy',
    problems,
    unchecked,
    totals: {
      services: new Set(processes.map(({ announcement }) => announcement.service)).size,
      instances: instanceCount(processes),
      eventsPerSecond: total(topics.filter(({ isInternal }) => !isInternal).map(({ perSecond }) => perSecond)),
      jobsPerSecond: total(queues.map(({ addedPerSecond }) => addedPerSecond)),
      callsPerSecond: total(calls.map(({ perSecond }) => perSecond)),
      waitingJobs: total(queues.map(({ waiting }) => waiting)),
      deadLetters: deadLetters && sum(deadLetters.map(({ open }) => open)),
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
    lag: readers.size === 0 ? undefined : Math.max(...[...readers.values()].map(({ lag }) => lag)),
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
  const running = workers === 0 ? 0 : sum(queue.handlers.map(({ handler }) => handler.inFlight));
  const waiting = statistics?.unfinished === undefined ? undefined : Math.max(0, statistics.unfinished - running);
  const oldestAtMs = waiting === 0 ? undefined : statistics?.oldestAtMs;
  return {
    name: queue.name,
    addedPerSecond: perSecond,
    attempts: totalRate(queue.handlers),
    trend,
    waiting,
    oldestWaitingMs: oldestAtMs === undefined ? undefined : Math.max(0, sample.takenAtMs - oldestAtMs),
    waitReason: statistics && waiting !== 0 ? whyWaiting(sample, queue, statistics) : undefined,
    workers,
    isPaused: statistics?.isPaused ?? false,
  };
}

function whyWaiting({ takenAtMs }: Sample, queue: Readonly<CatalogEntry>, statistics: QueueStats): string | undefined {
  if (statistics.unfinished === undefined) return undefined;
  const handlers = queue.handlers.map(({ handler }) => handler);
  const reasons = backlogReasons(statistics, handlers, takenAtMs);
  const text = reasons.map((reason) => reason.text).join(' ');
  const taken = 'It is in a backoff, or a worker has taken it.';
  if (text === '') return statistics.isPaused ? 'The queue is paused.' : taken;
  const { oldestWaiting, oldestAtMs = Infinity } = statistics;
  return (oldestWaiting?.sinceMs ?? 0) > oldestAtMs ? `${taken} A later job has not started: ${text}` : text;
}
