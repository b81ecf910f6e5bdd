import type { PartitionState } from '@trunkline/bus/engine';
import { workersGroup } from '@trunkline/kernel';
import type { CallSummary } from '../calls/api-types.js';
import { isOffline, isUnderReplicated } from '../inventory/figures.js';
import type { Sample } from '../sampling/sample.js';
import type { Problem, QueueSummary } from './api-types.js';
import { pauseOf } from './pauses.js';
import { counted, duration, href, someOf } from './wording.js';

/** A queue is behind if its oldest wait is longer than this. */
const OLD_JOB_MS = 60_000;
/** Open dead letters are new until the latest is this old. */
const NEW_DEAD_LETTER_MS = 86_400_000;

export function queueProblems(sample: Sample, queue: QueueSummary): readonly Problem[] {
  const { name, workers, waiting = 0, oldestWaitingMs = 0, waitReason, isPaused } = queue;
  const action = { label: 'Open the queue', href: `/queues/${encodeURIComponent(name)}` };
  const common = { subject: name, action, ...(isPaused ? { isPaused } : pauseOf(sample, name, workersGroup(name))) };
  const backlog = `${counted(waiting, 'job')} ${waiting === 1 ? 'is' : 'are'} waiting`;
  if (workers === 0) {
    const age = oldestWaitingMs === 0 ? '' : `, the oldest for ${duration(oldestWaitingMs)}`;
    const detail = waiting === 0 ? 'It is empty, but new jobs will wait.' : `${backlog}${age}.`;
    const severity = waiting === 0 ? 'warning' : 'critical';
    return [
      {
        id: `workers ${name}`,
        kind: 'queue-without-workers',
        severity,
        title: `The queue ${name} has no workers`,
        detail,
        ...common,
      },
    ];
  }
  if (waiting === 0 || oldestWaitingMs < OLD_JOB_MS) return [];
  const title = `The oldest job in ${name} is ${duration(oldestWaitingMs)} old`;
  const detail = waitReason === undefined ? `${backlog}.` : `${waitReason} In all, ${backlog}.`;
  return [{ id: `old ${name}`, kind: 'old-waiting-job', severity: 'warning', title, detail, ...common }];
}

export function scheduleProblems({ queues }: Sample): readonly Problem[] {
  return (queues?.schedules ?? [])
    .filter(({ workers, unfinished = 0 }) => workers === 0 && unfinished > 0)
    .map(({ name, title, isPaused }) => ({
      id: `workers ${name}`,
      kind: 'queue-without-workers',
      severity: 'critical',
      subject: name,
      ...(isPaused && { isPaused }),
      title: `The schedule ${title} has no workers`,
      detail: 'A run is due, and no process is running the schedule.',
      action: { label: 'Open the schedules', href: '/queues' },
    }));
}

export function callProblems({ name, responders, perSecond = 0, outcomes }: CallSummary): readonly Problem[] {
  if (responders !== 0) return [];
  // A rarely used call has a rate of zero between its requests, so recent unanswered requests also count as use.
  const isCalled = perSecond > 0 || (outcomes?.unanswered ?? 0) + (outcomes?.timeouts ?? 0) > 0;
  return [
    {
      id: `responders ${name}`,
      kind: 'call-without-responders',
      severity: isCalled ? 'critical' : 'warning',
      subject: name,
      title: `The call ${name} has no responders`,
      detail: isCalled ? 'It is being called, and its requests fail.' : 'Requests will fail until a responder starts.',
      action: { label: 'Open the call', href: `/calls/${encodeURIComponent(name)}` },
    },
  ];
}

export function deadLetterProblems({ deadLetters = [], takenAtMs }: Sample): readonly Problem[] {
  return deadLetters
    .filter(({ open = 0 }) => open > 0)
    .map(({ group, open = 0, isEstimate, newestAtMs }) => ({
      id: `dead ${group}`,
      kind: takenAtMs - (newestAtMs ?? takenAtMs) < NEW_DEAD_LETTER_MS ? 'new-dead-letters' : 'old-dead-letters',
      subject: group,
      severity: 'warning',
      title: `${isEstimate ? 'About ' : ''}${counted(open, 'dead letter')} in ${group}`,
      detail:
        newestAtMs === undefined
          ? 'They wait to be redriven or discarded.'
          : `The latest failed ${duration(takenAtMs - newestAtMs)} ago.`,
      action: { label: 'Review', href: href('/dead-letters', { group }) },
    }));
}

export function clusterProblems({ cluster, isQuorumLost }: Sample): readonly Problem[] {
  const down = (cluster?.brokers ?? []).flatMap(({ nodeId, address }) => (address === undefined ? String(nodeId) : []));
  const cause =
    down.length === 0
      ? ''
      : ` ${down.length === 1 ? `Broker ${someOf(down)} is` : `Brokers ${someOf(down)} are`} down.`;
  const find = (
    state: 'offline' | 'under-replicated',
    isAffected: (partition: PartitionState) => boolean,
  ): readonly Problem[] => {
    const affected = [...(cluster?.topics.values() ?? [])].flatMap(({ name, partitions }) =>
      partitions.filter(isAffected).map(() => name),
    );
    if (affected.length === 0) return [];
    return [
      {
        id: state,
        kind: `${state}-partitions`,
        subject: 'cluster',
        severity: state === 'offline' ? 'critical' : 'warning',
        title: `${counted(affected.length, 'partition')} ${affected.length === 1 ? 'is' : 'are'} ${state}`,
        detail: `In ${someOf([...new Set(affected)].sort())}.${cause}`,
        action: { label: 'Show the partitions', href: href('/cluster', { tab: 'topics', degraded: '1' }) },
      },
    ];
  };
  const quorum: Problem = {
    id: 'quorum',
    kind: 'quorum-lost',
    subject: 'cluster',
    severity: 'critical',
    title: 'The cluster has lost its quorum',
    detail: `No leader can be elected, so sends may hang until a majority of the controllers is back.${cause}`,
    action: { label: 'Show the brokers', href: '/cluster' },
  };
  const partitions = [...find('offline', isOffline), ...find('under-replicated', isUnderReplicated)];
  return isQuorumLost === true ? [quorum, ...partitions] : partitions;
}
