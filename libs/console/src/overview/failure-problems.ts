import type { AnnouncedHandler } from '@trunkline/bus/engine';
import { sum } from '../inventory/figures.js';
import { type CatalogEntry, consumerCount } from '../sampling/catalog.js';
import type { Sample } from '../sampling/sample.js';
import type { KnownHandler } from '../services/directory.js';
import { handlerSubject } from '../services/handler-state.js';
import type { OutcomeCounts } from '../services/outcomes.js';
import { kindSeries, rejectedSeries } from '../services/process-record.js';
import { HISTORY_MS, type RateHistory } from '../services/rate-history.js';
import type { Problem } from './api-types.js';
import { counted, duration, href, someOf } from './wording.js';

const SHARE = { warning: 0.25, critical: 0.5 };
/** Fewer failures may be those of one bad message. */
const FAILURES_MIN = 5;
const WINDOW_MS = 60_000;
/** With fewer attempts than this in `WINDOW_MS`, the whole history is judged instead. */
const WINDOW_ATTEMPTS_MIN = 10;

type Finding = Pick<Problem, 'severity' | 'detail'>;

/** Describes what a failure rate counts, such as attempts or requests, and which errors are failures. */
interface Unit {
  readonly noun: string;
  /** The error types that are not failures, such as that of a cancellation. */
  readonly ignored?: readonly string[];
  /** Whether the requests that a responder has rejected are failures. */
  readonly countsRejections?: boolean;
}

const CANCELLABLE_REQUEST: Unit = { noun: 'request', ignored: ['ABORTED'] };
/**
 * For callers: a request counts as failed only if it got no response. A caller cannot tell a rejected request from a
 * failed handler, so error responses are judged from the responder's own announcements instead.
 */
const UNANSWERED_REQUEST: Unit = { noun: 'request', ignored: ['ABORTED', 'REMOTE', 'INVALID_PAYLOAD'] };
const UNITS: Readonly<Record<AnnouncedHandler['kind'], Unit>> = {
  subscribe: { noun: 'attempt' },
  work: { noun: 'attempt', ignored: ['JOB_CANCELLED'] },
  respond: CANCELLABLE_REQUEST,
  respondStream: CANCELLABLE_REQUEST,
  respondUpload: CANCELLABLE_REQUEST,
};

/** The handlers and calls with a high share of failures. */
export function failureProblems(sample: Sample): readonly Problem[] {
  const problems: Problem[] = [];
  const explained = new Set<string>();
  for (const instances of Map.groupBy(sample.directory.handlers(), ({ series }) => series).values()) {
    const found = handlerProblems(sample, instances);
    if (found.some(({ kind }) => kind === 'handler-failing')) explained.add(instances[0]!.handler.channel);
    problems.push(...found);
  }
  const calls = [...sample.catalog.values()].filter(({ kind, name }) => kind === 'call' && !explained.has(name));
  problems.sort((left, right) => (left.id < right.id ? -1 : 1));
  return [...problems, ...calls.flatMap((call) => callerProblem(sample, call))];
}

/** Each kind of job or event has its own code, and the successes of the others can hide its failures. */
function handlerProblems({ directory, takenAtMs }: Sample, instances: readonly KnownHandler[]): readonly Problem[] {
  const { service, handler, series } = instances[0]!;
  const unit = UNITS[handler.kind];
  const common = { subject: handlerSubject(handler), service, action: open(instances[0]!) };
  const problemIn = (history: RateHistory, key: string, suffix = ''): readonly Problem[] => {
    const finding = inHistory(history, takenAtMs, [key], unit) ?? inInstances(instances, key, unit);
    if (finding === undefined) return [];
    const title = `The handler "${handler.name}" of ${service} is failing${suffix}`;
    return [{ id: `failing ${key}`, kind: 'handler-failing', title, ...finding, ...common }];
  };
  const overall = problemIn(directory.history, series);
  if (overall.length > 0) return overall;
  const rejections = inHistory(directory.history, takenAtMs, [series], { ...unit, countsRejections: true });
  if (rejections !== undefined) {
    const title = `The handler "${handler.name}" of ${service} rejects many requests`;
    return [
      { id: `rejecting ${series}`, kind: 'handler-rejecting', title, ...rejections, severity: 'warning', ...common },
    ];
  }
  const kinds = new Set(instances.flatMap((each) => each.handler.kindAttempts ?? []).map(({ kind }) => kind));
  return [...kinds].flatMap((kind) => {
    const messages = kind === '' ? 'messages without a kind' : `the kind "${kind}"`;
    return problemIn(directory.kindHistory, kindSeries(series, kind), ` for ${messages}`);
  });
}

/** Only callers see the requests that time out or are shed. A call without responders has a problem of its own. */
function callerProblem(sample: Sample, call: Readonly<CatalogEntry>): readonly Problem[] {
  const { name, sendSeries } = call;
  const unit = call.handlers.length > 0 ? UNANSWERED_REQUEST : CANCELLABLE_REQUEST;
  const finding = inHistory(sample.directory.history, sample.takenAtMs, [...sendSeries.keys()], unit);
  if (finding === undefined || consumerCount(call) === 0) return [];
  const title = `The call ${name} is failing`;
  return [{ id: `failing ${name}`, kind: 'call-failing', subject: name, title, ...finding, action: openCall(name) }];
}

function inHistory(history: RateHistory, nowMs: number, series: readonly string[], unit: Unit): Finding | undefined {
  const since = (windowMs: number): OutcomeCounts => history.since(series, nowMs - windowMs);
  const windowMs = since(WINDOW_MS).total >= WINDOW_ATTEMPTS_MIN ? WINDOW_MS : HISTORY_MS;
  const rejected = history.since(series.map(rejectedSeries), nowMs - windowMs).total;
  return judge(since(windowMs), rejected, unit, `in the last ${duration(windowMs)}`);
}

/** The successes of other instances, or those just before an incident, can hide failures in the history. */
function inInstances(instances: readonly KnownHandler[], series: string, unit: Unit): Finding | undefined {
  const findings = instances.flatMap(
    ({ latest, instance }) =>
      judge(latest(series), latest(rejectedSeries(series)).total, unit, `just now in ${instance}`) ?? [],
  );
  const [first] = findings;
  if (first === undefined) return undefined;
  return {
    severity: findings.length === instances.length ? first.severity : 'warning',
    detail: `In ${findings.length} of ${counted(instances.length, 'instance')}. ${first.detail}`,
  };
}

function judge({ total, failed }: OutcomeCounts, rejected: number, unit: Unit, when: string): Finding | undefined {
  const { noun, ignored = [], countsRejections = false } = unit;
  const errors = [...failed].filter(([type]) => !ignored.includes(type)).sort((left, right) => right[1] - left[1]);
  const failures = Math.round(sum(errors.map(([, count]) => count)) - (countsRejections ? 0 : rejected));
  const share = failures / Math.round(total);
  if (failures < FAILURES_MIN || share < SHARE.warning) return undefined;
  const types = someOf(errors.map(([type]) => (type === '_OTHER' ? 'other errors' : type)));
  return {
    severity: share >= SHARE.critical ? 'critical' : 'warning',
    detail: `${failures.toLocaleString('en-US')} of ${counted(total, noun)} failed ${when}, with ${types}.`,
  };
}

function open({ service, handler: { kind, channel } }: KnownHandler): Problem['action'] {
  if (kind === 'subscribe') return { label: 'Inspect the service', href: href('/map', { node: `service:${service}` }) };
  return kind === 'work'
    ? { label: 'Open the queue', href: `/queues/${encodeURIComponent(channel)}` }
    : openCall(channel);
}

function openCall(name: string): Problem['action'] {
  return { label: 'Open the call', href: `/calls/${encodeURIComponent(name)}` };
}
