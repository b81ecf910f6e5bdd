import { type Backlog, type BusMetrics, DURATION_BOUNDS_S, type HandlerMetrics, type Outcomes } from '@trunkline/bus';
import { problemOf } from '../health.js';
import { OPERATIONS, systemOf } from '../traces/attributes.js';

/** Label values are names of contracts, declared kinds, groups and errors, never the content of a message. */
export type Labels = Readonly<Record<string, string>>;

/** One line of a scrape. For a histogram, `suffix` is appended to the metric's name. */
export interface Sample {
  readonly labels: Labels;
  readonly value: number;
  readonly suffix?: '_bucket' | '_sum' | '_count';
}

/** How samples with equal labels are merged, both within a process and across the workers of `node:cluster`. */
export type Aggregator = 'sum' | 'min' | 'max';

/** The definition of a Prometheus metric. */
export interface MetricDefinition {
  readonly name: string;
  readonly help: string;
  readonly type: 'counter' | 'gauge' | 'histogram';
  /**
   * How the values of several processes are merged. Default: `sum`. An age, or a value that is the same in all
   * processes, needs `max`. A flag needs whichever of `min` and `max` selects its unhealthy value.
   */
  readonly aggregator?: Aggregator;
  readonly read: (metrics: BusMetrics) => readonly Sample[] | Promise<readonly Sample[]>;
}

type ReadTimings = (metrics: BusMetrics) => readonly (readonly [labels: Labels, outcomes: Outcomes])[];

const sending: ReadTimings = ({ sends }) =>
  sends.flatMap((send) => byKind(labelsOf(OPERATIONS[send.kind], send.channel), send));
const handling: ReadTimings = ({ handlers }) =>
  handlers.flatMap((handler) => byKind(labelsOfHandler(handler), handler));

/**
 * The names follow OpenTelemetry's semantic conventions for messaging (1.45) in Prometheus spelling. Metrics that the
 * conventions do not define start with `trunkline_`.
 */
export const METRICS: readonly MetricDefinition[] = [
  counter('messaging_client_sent_messages_total', 'Messages sent, including failed sends', sending),
  histogram(
    'messaging_client_operation_duration_seconds',
    'Duration of sends until the engine has stored them, and of requests until the response',
    sending,
  ),
  counter('messaging_client_consumed_messages_total', 'Deliveries to handlers, counting each attempt', handling),
  histogram('messaging_process_duration_seconds', 'Duration of handler runs, counting each attempt', handling),
  handlerMetric(
    'counter',
    'trunkline_messages_handled_total',
    'Messages handled successfully',
    ({ handled }) => handled,
  ),
  handlerMetric(
    'counter',
    'trunkline_messages_retried_total',
    'Failed attempts that will be retried',
    ({ retried }) => retried,
  ),
  handlerMetric(
    'counter',
    'trunkline_messages_repeated_total',
    'Runs that started because an earlier run ended without an outcome',
    ({ repeated }) => repeated,
  ),
  handlerMetric(
    'counter',
    'trunkline_messages_dead_lettered_total',
    'Messages dead-lettered',
    ({ deadLettered }) => deadLettered,
  ),
  handlerMetric(
    'counter',
    'trunkline_messages_expired_total',
    'Messages dropped without running because they had expired',
    ({ expired }, { cancelled = 0 }) => expired - cancelled,
  ),
  handlerMetric(
    'counter',
    'trunkline_messages_duplicates_total',
    'Messages that idempotent or the inbox skipped as duplicates',
    ({ duplicates }) => duplicates ?? 0,
  ),
  handlerMetric(
    'counter',
    'trunkline_messages_missed_total',
    'Messages deleted before the handler read them, or skipped because its position was lost',
    ({ missed }) => missed ?? 0,
  ),
  handlerMetric(
    'counter',
    'trunkline_dead_letters_expired_total',
    'Dead letters that expired without being redriven or discarded',
    ({ expiredDeadLetters }) => expiredDeadLetters ?? 0,
  ),
  handlerMetric(
    'counter',
    'trunkline_schedule_skipped_total',
    'Scheduled times skipped because the previous run was still in progress',
    ({ skipped }) => skipped,
  ),
  handlerMetric(
    'counter',
    'trunkline_requests_rejected_total',
    'Requests that a responder rejected as invalid or with a declared error',
    ({ name, rejected = 0 }) => (name.startsWith('respond') ? rejected : undefined),
  ),
  limitCounter('trunkline_limit_waits_total', 'Messages that had to wait for a named limit', 'limitWaits'),
  limitCounter('trunkline_limit_holds_total', 'Holds that a handler started with SlowDown', 'holds'),
  handlerMetric(
    'gauge',
    'trunkline_limit_held',
    '1 while a SlowDown holds the handler or any name of its rate.by, otherwise 0',
    ({ holds, isHeld }) => (holds === undefined ? undefined : Number(isHeld === true)),
    'max',
  ),
  handlerMetric(
    'gauge',
    'trunkline_limit_oldest_postponed_seconds',
    'How long the oldest job has waited that a worker gave back to the store to wait for a rate limit',
    ({ oldestPostponed: job }) => job && Math.max(0, Date.now() - job.sinceMs) / 1_000,
    'max',
  ),
  handlerMetric('gauge', 'trunkline_messages_in_flight', 'Messages being handled', ({ inFlight }) => inFlight),
  {
    name: 'trunkline_group_lag_messages',
    help: 'Messages that a group has not acknowledged; every process of the group reports the same value',
    type: 'gauge',
    aggregator: 'max',
    read: readLags,
  },
  queueMetric('trunkline_queue_backlog_jobs', 'Jobs that are waiting, running or retrying', ({ jobs }) => jobs),
  queueMetric(
    'trunkline_queue_oldest_waiting_seconds',
    'How long the oldest waiting job has waited',
    ({ oldestWaitingMs }) => (oldestWaitingMs === undefined ? undefined : oldestWaitingMs / 1_000),
  ),
  {
    name: 'trunkline_up',
    help: '1 while the health check is up, otherwise 0; absent while the bus is closing',
    type: 'gauge',
    aggregator: 'min',
    read: ({ health }) =>
      health.state === 'draining' ? [] : [{ labels: {}, value: Number(problemOf(health, {}) === undefined) }],
  },
  handlerMetric(
    'gauge',
    'trunkline_handler_up',
    '1 if the handler is consuming or paused, otherwise 0',
    ({ state }) => Number(state === 'running' || state === 'paused'),
    'min',
  ),
  handlerMetric(
    'gauge',
    'trunkline_handler_paused',
    '1 if the handler or its group is paused, otherwise 0',
    ({ state }) => Number(state === 'paused'),
    'max',
  ),
  handlerMetric(
    'gauge',
    'trunkline_handler_stalled_seconds',
    'How long a running handler has blocked other messages',
    ({ stalledMs }) => stalledMs / 1_000,
    'max',
  ),
  handlerMetric(
    'gauge',
    'trunkline_handler_breaker_open',
    "1 if the handler's circuit breaker is open or half-open, otherwise 0",
    ({ breaker }) => (breaker === undefined ? undefined : Number(breaker !== 'closed')),
    'max',
  ),
  {
    name: 'trunkline_outbox_oldest_waiting_seconds',
    help: 'How long this process has seen the oldest row of its outbox waiting',
    type: 'gauge',
    aggregator: 'max',
    read: ({ health: { outboxWaitingMs } }) =>
      outboxWaitingMs === undefined ? [] : [{ labels: {}, value: outboxWaitingMs / 1_000 }],
  },
  busMetric(
    'gauge',
    'trunkline_server_full',
    '1 while a full server rejects sends, otherwise 0',
    (health) => Number(health.isServerFull === true),
    'max',
  ),
  busMetric(
    'gauge',
    'trunkline_requests_pending',
    'Requests waiting for a response',
    (health) => health.pendingRequests,
  ),
  busMetric('gauge', 'trunkline_streams_open', 'Open streams, as caller or responder', (health) => health.openStreams),
  busMetric(
    'counter',
    'trunkline_late_replies_total',
    'Replies that arrived after their caller had stopped waiting',
    (health) => health.lateReplies,
  ),
];

/** The labels of every sample. */
export function commonLabels({ service, engine }: BusMetrics): Labels {
  return { service_name: service, messaging_system_name: systemOf(engine) };
}

function labelsOf(operation: string, channel: string): Labels {
  return { messaging_operation_name: operation, messaging_destination_name: channel };
}

function labelsOfHandler({ health: { name, channel, group } }: HandlerMetrics): Labels {
  const operation = name.startsWith('respond') ? 'respond' : 'process';
  return { ...labelsOf(operation, channel), ...(group !== undefined && { messaging_consumer_group_name: group }) };
}

function handlerMetric(
  type: MetricDefinition['type'],
  name: string,
  help: string,
  valueOf: (health: HandlerMetrics['health'], handler: HandlerMetrics) => number | undefined,
  aggregator: Aggregator = 'sum',
): MetricDefinition {
  const read: MetricDefinition['read'] = ({ handlers }) =>
    handlers.flatMap((handler) => {
      const value = valueOf(handler.health, handler);
      return value === undefined ? [] : [{ labels: labelsOfHandler(handler), value }];
    });
  return { name, help, type, aggregator, read };
}

/** A handler without a named limit has no label `trunkline_limit`. */
function limitCounter(name: string, help: string, field: 'limitWaits' | 'holds'): MetricDefinition {
  const read: MetricDefinition['read'] = ({ handlers }) =>
    handlers.flatMap((handler) => {
      const { limitName, [field]: value } = handler.health;
      const labels = { ...labelsOfHandler(handler), ...(limitName !== undefined && { trunkline_limit: limitName }) };
      return value === undefined ? [] : [{ labels, value }];
    });
  return { name, help, type: 'counter', aggregator: 'sum', read };
}

async function readLags({ handlers, disabledHandlerLags }: BusMetrics): Promise<Sample[]> {
  const [lags, disabled = []] = await Promise.all([
    Promise.all(handlers.map(({ lag }) => lag())),
    disabledHandlerLags?.(),
  ]);
  const own = lags.flatMap((value, at) =>
    value === undefined ? [] : { labels: labelsOfHandler(handlers[at]!), value },
  );
  const others = disabled.map(({ channel, group, lag }) => ({
    labels: { ...labelsOf('process', channel), messaging_consumer_group_name: group },
    value: lag,
  }));
  return [...own, ...others];
}

function queueMetric(name: string, help: string, valueOf: (backlog: Backlog) => number | undefined): MetricDefinition {
  const read: MetricDefinition['read'] = async ({ queues }) => {
    const backlogs = await Promise.all(queues.map(async (queue) => [queue.channel, await queue.backlog()] as const));
    return backlogs.flatMap(([channel, backlog]) => {
      const value = backlog && valueOf(backlog);
      return value === undefined ? [] : [{ labels: { messaging_destination_name: channel }, value }];
    });
  };
  return { name, help: `${help}; every process reports the same value`, type: 'gauge', aggregator: 'max', read };
}

function busMetric(
  type: MetricDefinition['type'],
  name: string,
  help: string,
  value: (health: BusMetrics['health']) => number,
  aggregator: Aggregator = 'sum',
): MetricDefinition {
  return { name, help, type, aggregator, read: ({ health }) => [{ labels: {}, value: value(health) }] };
}

/**
 * Splits a contract's outcomes into one series for each kind of job or event, with the additional label
 * `trunkline_kind`. Messages without a kind do not get that label.
 */
function byKind(
  labels: Labels,
  { outcomes, kindOutcomes }: Pick<HandlerMetrics, 'outcomes' | 'kindOutcomes'>,
): ReturnType<ReadTimings> {
  if (kindOutcomes === undefined || kindOutcomes.size === 0) return [[labels, outcomes]];
  return Array.from(kindOutcomes, ([kind, own]) => [kind === '' ? labels : { ...labels, trunkline_kind: kind }, own]);
}

/** Pairs each histogram with its labels. Failures get the additional label `error_type`. */
function byOutcome(read: ReadTimings, metrics: BusMetrics): readonly (readonly [Labels, Outcomes['succeeded']])[] {
  return read(metrics).flatMap(([labels, { succeeded, failed }]) => [
    [labels, succeeded] as const,
    ...[...failed].map(([type, durations]) => [{ ...labels, error_type: type }, durations] as const),
  ]);
}

const countOf = ({ counts }: Outcomes['succeeded']): number => counts.reduce((sum, part) => sum + part, 0);

function counter(name: string, help: string, timings: ReadTimings): MetricDefinition {
  const read: MetricDefinition['read'] = (metrics) =>
    byOutcome(timings, metrics).map(([labels, durations]) => ({ labels, value: countOf(durations) }));
  return { name, help, type: 'counter', read };
}

function histogram(name: string, help: string, timings: ReadTimings): MetricDefinition {
  const samples = ([labels, durations]: readonly [Labels, Outcomes['succeeded']]): Sample[] => {
    let cumulative = 0;
    const buckets = durations.counts.map((count, index): Sample => {
      cumulative += count;
      return {
        labels: { ...labels, le: String(DURATION_BOUNDS_S[index] ?? '+Inf') },
        value: cumulative,
        suffix: '_bucket',
      };
    });
    const sum: Sample = { labels, value: durations.sumMs / 1_000, suffix: '_sum' };
    return [...buckets, sum, { labels, value: countOf(durations), suffix: '_count' }];
  };
  return { name, help, type: 'histogram', read: (metrics) => byOutcome(timings, metrics).flatMap(samples) };
}
