import type { CallSummary } from '../calls/api-types.js';
import type { PartitionView } from '../cluster/api-types.js';
import { isOffline, isUnderReplicated } from '../inventory/source.js';
import type { Sample } from '../sampling/sample.js';
import type { Problem, QueueSummary } from './api-types.js';
import { counted, duration, href, someOf } from './wording.js';

/** A queue is behind if jobs are waiting and its oldest one is older than this. */
const OLD_JOB_MS = 60_000;
/** Unresolved dead letters are new until the latest is this old. */
const NEW_DEAD_LETTER_MS = 86_400_000;

export function queueProblems({
  name,
  workers,
  waiting = 0,
  oldestWaitingMs = 0,
  waitReason,
}: QueueSummary): readonly Problem[] {
  const action = { label: 'Open the queue', href: `/queues/${encodeURIComponent(name)}` };
  const backlog = `${counted(waiting, 'job')} ${waiting === 1 ? 'is' : 'are'} waiting`;
  if (workers === 0) {
    const detail =
      waiting === 0
        ? 'It is empty, but new jobs will wait.'
        : `${backlog}, the oldest for ${duration(oldestWaitingMs)}.`;
    const severity = waiting === 0 ? 'warning' : 'critical';
    return [
      {
        id: `workers ${name}`,
        kind: 'queue-without-workers',
        severity,
        title: `The queue ${name} has no workers`,
        detail,
        action,
      },
    ];
  }
  if (waiting === 0 || oldestWaitingMs < OLD_JOB_MS) return [];
  const title = `The oldest job in ${name} is ${duration(oldestWaitingMs)} old`;
  const detail = waitReason === undefined ? `${backlog}.` : `${waitReason} In all, ${backlog}.`;
  return [{ id: `old ${name}`, kind: 'old-waiting-job', severity: 'warning', title, detail, action }];
}

export function scheduleProblems({ queues }: Sample): readonly Problem[] {
  return (queues?.schedules ?? [])
    .filter(({ workers, unfinished = 0 }) => workers === 0 && unfinished > 0)
    .map(({ name, title }) => ({
      id: `workers ${name}`,
      kind: 'queue-without-workers',
      severity: 'warning',
      title: `The schedule ${title} has no workers`,
      detail: 'A run is due, and no process is running the schedule.',
      action: { label: 'Open the schedules', href: '/queues' },
    }));
}

export function callProblems({ name, responders, perSecond = 0 }: CallSummary): readonly Problem[] {
  if (responders !== 0) return [];
  return [
    {
      id: `responders ${name}`,
      kind: 'call-without-responders',
      severity: perSecond > 0 ? 'critical' : 'warning',
      title: `The call ${name} has no responders`,
      detail:
        perSecond > 0 ? 'It is being called, and its requests fail.' : 'Requests will fail until a responder starts.',
      action: { label: 'Open the call', href: `/calls/${encodeURIComponent(name)}` },
    },
  ];
}

/** Groups that have unread messages and no members: stopped subscribers, or other clients. */
export function groupProblems({ catalog }: Sample): readonly Problem[] {
  const topics = [...catalog.values()].filter(({ kind, isInternal }) => kind === 'topic' && !isInternal);
  return topics.flatMap(({ name, readers }) =>
    [...readers.values()]
      .filter(({ members, lag }) => members === 0 && lag > 0)
      .map(({ group, lag }): Problem => ({
        id: `members ${name} ${group}`,
        kind: 'group-without-members',
        severity: 'warning',
        title: `The group ${group} is not consuming`,
        detail: `It has no members, and is ${counted(lag, 'message')} behind in ${name}.`,
        action: { label: 'Open the group', href: href('/cluster', { tab: 'groups', group }) },
      })),
  );
}

export function deadLetterProblems({ deadLetters = [], takenAtMs }: Sample): readonly Problem[] {
  return deadLetters
    .filter(({ open, newestAtMs = takenAtMs }) => open > 0 && takenAtMs - newestAtMs < NEW_DEAD_LETTER_MS)
    .map(({ group, open, isEstimate, newestAtMs }) => ({
      id: `dead ${group}`,
      kind: 'new-dead-letters',
      severity: 'warning',
      title: `${isEstimate ? 'About ' : ''}${counted(open, 'dead letter')} in ${group}`,
      detail:
        newestAtMs === undefined
          ? 'They wait to be redriven or discarded.'
          : `The latest failed ${duration(takenAtMs - newestAtMs)} ago.`,
      action: { label: 'Review', href: href('/dead-letters', { group }) },
    }));
}

export function partitionProblems({ cluster }: Sample): readonly Problem[] {
  const down = (cluster?.brokers ?? []).flatMap(({ nodeId, address }) => (address === undefined ? String(nodeId) : []));
  const cause =
    down.length === 0
      ? ''
      : ` ${down.length === 1 ? `Broker ${someOf(down)} is` : `Brokers ${someOf(down)} are`} down.`;
  const find = (
    state: 'offline' | 'under-replicated',
    isAffected: (partition: PartitionView) => boolean,
  ): readonly Problem[] => {
    const affected = [...(cluster?.topics.values() ?? [])].flatMap(({ name, partitions }) =>
      partitions.filter(isAffected).map(() => name),
    );
    if (affected.length === 0) return [];
    return [
      {
        id: state,
        kind: `${state}-partitions`,
        severity: state === 'offline' ? 'critical' : 'warning',
        title: `${counted(affected.length, 'partition')} ${affected.length === 1 ? 'is' : 'are'} ${state}`,
        detail: `In ${someOf([...new Set(affected)].sort())}.${cause}`,
        action: { label: 'Show the partitions', href: href('/cluster', { tab: 'topics', degraded: '1' }) },
      },
    ];
  };
  return [...find('offline', isOffline), ...find('under-replicated', isUnderReplicated)];
}
