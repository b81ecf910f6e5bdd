import { baseOf } from '@trunkline/kernel';
import type { HandlerConsumer } from '../../pipeline/consume/handler-consumer.js';
import type { AnnouncedHandler, AnnouncedOutcomes } from '../../core/monitoring/announcement.js';
import type { HandlerHealth } from '../../core/monitoring/health.js';
import type { HandlerKind } from '../../core/interceptor.js';
import { DETAILED_BOUNDS_MS, type Outcomes } from '../../core/monitoring/metrics.js';
import { reportedText } from '../../pipeline/telemetry/reported-text.js';
import { definedSettings } from './announced-contracts.js';

/**
 * The bucket bounds that every announced histogram has. Bounds above 10 s are announced in `AnnouncedOutcomes.longer`,
 * and only when needed.
 */
const BOUNDS_MS = DETAILED_BOUNDS_MS.filter((boundMs) => boundMs <= 10_000);
const LONGER_BOUNDS_MS = DETAILED_BOUNDS_MS.slice(BOUNDS_MS.length);

/** Describes the handlers of a service. The description of an idle handler is built only once. */
export class HandlerDescriptions {
  readonly #latest = new WeakMap<HandlerConsumer, { readonly inputs: string; readonly handler: AnnouncedHandler }>();

  constructor(private readonly service: string) {}

  of(consumer: HandlerConsumer, health: HandlerHealth, nowMs: number): AnnouncedHandler {
    const { spec, concurrency } = consumer;
    const outcomes = consumer.report.outcomes.total;
    const nextAtMs = spec.recurrence?.next(nowMs);
    const kinds = consumer.spec.source?.kinds?.names;
    // Everything in a description that can change.
    const inputs = JSON.stringify([health, concurrency, kinds, nextAtMs, outcomes.succeeded, [...outcomes.failed]]);
    const latest = this.#latest.get(consumer);
    if (latest?.inputs === inputs) return latest.handler;
    const handler = announcedHandler(consumer, health, this.service, nextAtMs);
    this.#latest.set(consumer, { inputs, handler });
    return handler;
  }
}

function announcedHandler(
  consumer: HandlerConsumer,
  { assigned: _assigned, ...health }: HandlerHealth,
  service: string,
  nextAtMs: number | undefined,
): AnnouncedHandler {
  const { spec, concurrency } = consumer;
  const { recurrence } = spec;
  const { order, transactional, isTable } = spec;
  const [verb] = spec.name.split(' '); // The name of a spec starts with its kind.
  const schedule = recurrence && {
    name: baseOf(spec.channel, 'schedule').slice(`${service}.`.length),
    when: recurrence.text,
    ...(nextAtMs !== undefined && { nextAtMs }),
  };
  const kindAttempts = [...consumer.report.outcomes.kinds]
    .map(([kind, outcomes]) => ({ kind, ...countsOf(outcomes) }))
    .filter(({ succeeded, failed }) => succeeded > 0 || Object.keys(failed).length > 0);
  return {
    ...health,
    ...(health.reason !== undefined && { reason: reportedText(health.reason) }),
    kind: isTable === true || verb === 'onJobFailed' ? 'subscribe' : (verb as HandlerKind),
    contracts: [spec.channel],
    ...(spec.source?.kinds !== undefined && { jobKinds: spec.source.kinds.names }),
    settings: definedSettings({ concurrency, order, transactional, table: isTable, ...spec.settings }),
    ...(schedule !== undefined && { schedule }),
    attempts: announcedOutcomes(consumer.report.outcomes.total),
    ...(kindAttempts.length > 0 && { kindAttempts }),
  };
}

/** Merges the histograms of all outcomes. */
export function announcedOutcomes(outcomes: Outcomes): AnnouncedOutcomes {
  const all = [outcomes.succeeded, ...outcomes.failed.values()];
  const histograms = all.map((durations) => durations.detailedCounts());
  const merged = histograms[0]!.map((_, bucket) => sum(histograms.map((counts) => counts[bucket]!)));
  const longer = merged.slice(BOUNDS_MS.length);
  return {
    ...countsOf(outcomes),
    boundsMs: BOUNDS_MS,
    counts: [...merged.slice(0, BOUNDS_MS.length), sum(longer)],
    ...(sum(longer) > 0 && { longer: { boundsMs: LONGER_BOUNDS_MS, counts: longer } }),
    sumMs: Math.round(sum(all.map(({ sumMs }) => sumMs)) * 1_000) / 1_000,
  };
}

function countsOf({ succeeded, failed }: Outcomes): Pick<AnnouncedOutcomes, 'succeeded' | 'failed'> {
  return {
    succeeded: sum(succeeded.counts),
    failed: Object.fromEntries([...failed].map(([type, { counts }]) => [type, sum(counts)])),
  };
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
