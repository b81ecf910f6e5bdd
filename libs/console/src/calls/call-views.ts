import { notListed } from '../core/route.js';
import { type CatalogEntry, consumerCount } from '../sampling/catalog.js';
import { perSecond, reportedSteps, writeRate } from '../sampling/rates.js';
import { type Sample, hearsProcesses, oncePerSample, uncheckedTopology } from '../sampling/sample.js';
import { instanceCount, totalRate } from '../services/directory.js';
import type { OutcomeSum } from '../services/outcomes.js';
import { HISTORY_MS, STEP_MS } from '../services/rate-history.js';
import type { CallDetail, CallList, CallOutcomes, CallService, CallStep, CallSummary, Latency } from './api-types.js';

type Call = Readonly<CatalogEntry>;

export const callList = oncePerSample((sample): CallList => {
  const steps = reportedSteps(sample);
  const calls = [...sample.catalog.values()].filter(({ kind, isInternal }) => kind === 'call' && !isInternal);
  return {
    windowMs: windowMs(sample),
    calls: calls.map((call) => summaryOf(sample, call, steps)),
    unchecked: uncheckedTopology(sample),
  };
});

/** Throws 404 if there is no such call, and 503 if that cannot be told. */
export function callDetail(sample: Sample, name: string): CallDetail {
  const call = sample.catalog.get(name);
  const { unchecked } = callList(sample);
  if (call?.kind !== 'call') {
    const clusterError = sample.cluster === undefined ? 'the topics have not been read' : sample.cluster.groupsError;
    throw notListed(`call named ${JSON.stringify(name)}`, sample.directory.whyIncomplete ?? clusterError);
  }
  const steps = reportedSteps(sample);
  const series = seriesOf(call);
  const total = recent(sample, series);
  const { timeoutMs } = call.contract?.settings ?? {};
  return {
    ...summaryOf(sample, call, steps),
    unchecked,
    windowMs: windowMs(sample),
    timeoutMs: typeof timeoutMs === 'number' ? timeoutMs : undefined,
    steps: steps.map((startMs) => stepOf(sample.directory.history.step(series, startMs), startMs)),
    histogram: { boundsMs: total.boundsMs, counts: total.counts.map(Math.round) },
    failures: [...total.failed]
      .map(([type, count]) => ({ type, count: Math.round(count) }))
      .filter(({ count }) => count > 0)
      .sort((left, right) => right.count - left.count),
    services: [...servicesOf(sample, call, 'caller'), ...servicesOf(sample, call, 'responder')],
  };
}

function summaryOf(sample: Sample, call: Call, steps: readonly number[]): CallSummary {
  const series = seriesOf(call);
  const kind = call.contract?.kind;
  return {
    name: call.name,
    kind: kind === 'topic' || kind === 'queue' ? undefined : kind,
    ...writeRate(sample, call, steps),
    responders: consumerCount(call),
    ...(series.length > 0 && {
      measuredBy: isMeasuredByCallers(call) ? 'callers' : 'responders',
      outcomes: outcomesOf(recent(sample, series)),
    }),
  };
}

function servicesOf(sample: Sample, call: Call, role: CallService['role']): readonly CallService[] {
  const series = [...(role === 'caller' ? call.sendSeries : call.handlerSeries)];
  const live = role === 'caller' ? call.sends : call.handlers;
  return [...new Set(series.map(([, service]) => service))].sort().map((service) => {
    const own = live.filter((each) => each.service === service);
    const keys = series.flatMap(([key, owner]) => (owner === service ? key : []));
    const buses = new Set(own.map(({ instance }) => instance));
    const processes = sample.directory.processes().filter((each) => buses.has(each.announcement.instance));
    const instances = processes.length > 0 || hearsProcesses(sample) ? instanceCount(processes) : undefined;
    return { service, role, instances, rate: totalRate(own), outcomes: outcomesOf(recent(sample, keys)) };
  });
}

/** Callers see the most, except of a stream: they measure only its start. */
function isMeasuredByCallers({ contract, sendSeries, handlerSeries }: Call): boolean {
  return sendSeries.size > 0 && (contract?.kind !== 'stream' || handlerSeries.size === 0);
}

function seriesOf(call: Call): readonly string[] {
  return [...(isMeasuredByCallers(call) ? call.sendSeries : call.handlerSeries).keys()];
}

function recent({ directory, takenAtMs }: Sample, series: readonly string[]): OutcomeSum {
  return directory.history.since(series, takenAtMs - HISTORY_MS);
}

function windowMs({ directory, takenAtMs }: Sample): number {
  const knownMs = Math.ceil((takenAtMs - directory.historyStartMs) / STEP_MS) * STEP_MS;
  return Math.min(HISTORY_MS, Math.max(STEP_MS, knownMs));
}

function outcomesOf(sum: OutcomeSum): CallOutcomes {
  const timeouts = sum.failed.get('TIMED_OUT') ?? 0;
  const unanswered = sum.failed.get('NO_RESPONDER') ?? 0;
  return {
    requests: Math.round(sum.total),
    timeouts: Math.round(timeouts),
    unanswered: Math.round(unanswered),
    errors: Math.max(0, Math.round(sum.failures - timeouts - unanswered)),
    latency: latencyOf(sum),
  };
}

function stepOf(sum: OutcomeSum, startMs: number): CallStep {
  const timeouts = sum.failed.get('TIMED_OUT') ?? 0;
  return {
    timeMs: startMs + STEP_MS,
    perSecond: perSecond(sum.total),
    timeoutsPerSecond: perSecond(timeouts),
    errorsPerSecond: perSecond(sum.failures - timeouts),
    latency: latencyOf(sum),
  };
}

function latencyOf(sum: OutcomeSum): Latency | undefined {
  const [p50Ms, p95Ms, p99Ms] = [0.5, 0.95, 0.99].map((quantile) => sum.quantileMs(quantile));
  if (p50Ms === undefined || p95Ms === undefined || p99Ms === undefined) return undefined;
  return { meanMs: sum.sumMs / sum.total, p50Ms, p95Ms, p99Ms, rangeMs: [sum.boundsMs[0]!, sum.boundsMs.at(-1)!] };
}
