import { longestWaitMs } from '../history/wait-sampler.js';
import { sum } from '../inventory/figures.js';
import { overview } from '../overview/overview.js';
import type { QueueStats } from '../queues/api-types.js';
import type { Sample } from '../sampling/sample.js';

/** Label values are names of contracts, groups and services, never the content of a message or an error. */
export type Labels = Readonly<Record<string, string>>;

export interface Series {
  readonly labels: Labels;
  readonly value: number;
}

/** The results of one round of the console's checks, from which the gauges are computed. */
export interface Findings {
  /** The state of the queues, groups and services. Undefined if the engine has never connected. */
  readonly sample: Sample | undefined;
  /** The name of an engine whose server does not respond. */
  readonly unreachable: string | undefined;
}

export interface Gauge {
  readonly name: string;
  readonly help: string;
  readonly read: (findings: Findings) => readonly Series[];
}

/**
 * The console's Prometheus gauges. If a check fails, the values that depend on it are left out, and `trunkline_problem`
 * reports the failed check.
 */
export const GAUGES: readonly Gauge[] = [
  { name: 'trunkline_problem', help: '1 for each problem that the console has found', read: problems },
  {
    name: 'trunkline_console_up',
    help: '1 if the server has responded and every check has run, otherwise 0',
    read: ({ sample, unreachable }) => [
      { labels: {}, value: Number(unreachable === undefined && sample?.unchecked.length === 0) },
    ],
  },
  gauge('group_lag_messages', 'Messages of a topic that a group has not finished', ({ catalog }) =>
    [...catalog.values()]
      .filter(({ kind, isInternal }) => kind === 'topic' && !isInternal)
      .flatMap(({ name, readers }) =>
        [...readers.values()].flatMap(({ group, lag }) =>
          known({ ...destination(name), ...consumerGroup(group) }, lag),
        ),
      ),
  ),
  gauge('group_members', 'Members of a group of subscribers, workers or responders', (sample) =>
    [...membersByGroup(sample)].flatMap(([group, members]) => known(consumerGroup(group), members)),
  ),
  gauge('open_dead_letters', 'Dead letters of a group that were neither redriven nor discarded', openDeadLetters),
  gauge('queue_backlog_jobs', 'Jobs that are waiting, running or retrying', (sample) =>
    queuesOf(sample).flatMap(({ name, unfinished }) => known(destination(name), unfinished)),
  ),
  gauge('queue_oldest_waiting_seconds', 'How long the oldest waiting job has waited', (sample) =>
    queuesOf(sample).flatMap((queue) => {
      const waitMs = longestWaitMs(queue, runningIn(sample, queue), sample.takenAtMs);
      return known(destination(queue.name), waitMs && Math.max(0, waitMs) / 1_000);
    }),
  ),
  gauge('handler_stalled_seconds', 'How long a stalled handler has blocked other messages', ({ directory }) =>
    directory
      .handlers()
      .filter(({ state }) => state === 'stalled')
      .map(({ service, handler: { channel, group, stalledMs } }) => ({
        labels: { service_name: service, ...destination(channel), ...(group !== undefined && consumerGroup(group)) },
        value: stalledMs / 1_000,
      })),
  ),
];

function problems({ sample, unreachable }: Findings): readonly Series[] {
  const found = (sample === undefined ? [] : overview(sample).problems).map(
    ({ kind, severity, subject, service, isPaused }): Labels => ({
      kind,
      severity,
      subject,
      ...(service !== undefined && { service_name: service }),
      ...(isPaused && { paused: 'true' }),
    }),
  );
  const blind: readonly Labels[] =
    unreachable === undefined
      ? (sample?.unchecked ?? [{ area: 'Topics and groups' }]).map(({ area }) => ({
          kind: 'check-failed',
          severity: 'warning',
          subject: area,
        }))
      : [{ kind: 'server-unreachable', severity: 'critical', subject: unreachable }];
  return [...blind, ...found].map((labels) => ({ labels, value: 1 }));
}

/**
 * The number of open dead letters of each group. A group without any gets a zero, so that a chart shows when the
 * last one was resolved.
 */
function openDeadLetters(sample: Sample): readonly Series[] {
  if (sample.deadLetters === undefined) return [];
  const counts = new Map<string, number | undefined>([...membersByGroup(sample).keys()].map((group) => [group, 0]));
  for (const { group, open } of sample.deadLetters) counts.set(group, open);
  return [...counts].flatMap(([group, value]) => known(consumerGroup(group), value));
}

function membersByGroup(sample: Sample): ReadonlyMap<string, number | undefined> {
  const readers = [...sample.catalog.values()].flatMap((entry) =>
    entry.isInternal ? [] : [...entry.readers.values()],
  );
  return new Map([
    ...readers.map(({ group, members }) => [group, members] as const),
    ...queuesOf(sample).map(({ group, workers }) => [group, workers] as const),
  ]);
}

function queuesOf({ queues }: Sample): readonly QueueStats[] {
  return queues === undefined ? [] : [...queues.queues, ...queues.schedules];
}

/** The job store's summary of a schedule does not count its running jobs, so the announcements supply that number. */
function runningIn({ directory }: Sample, { name, running, workers }: QueueStats): number {
  return running ?? (workers === 0 ? 0 : sum(directory.handlers(name).map(({ handler }) => handler.inFlight)));
}

/**
 * Defines a gauge named `trunkline_console_<name>`. The prefix keeps it apart from a service's own metrics, which may
 * be in the same registry.
 */
function gauge(name: string, help: string, read: (sample: Sample) => readonly Series[]): Gauge {
  return { name: `trunkline_console_${name}`, help, read: ({ sample }) => (sample === undefined ? [] : read(sample)) };
}

function known(labels: Labels, value: number | undefined): readonly Series[] {
  return value === undefined ? [] : [{ labels, value }];
}

function destination(name: string): Labels {
  return { messaging_destination_name: name };
}

function consumerGroup(name: string): Labels {
  return { messaging_consumer_group_name: name };
}
