import { notListed } from '../core/route.js';
import { sum } from '../inventory/figures.js';
import { type Sample, hearsProcesses } from '../sampling/sample.js';
import { type KnownHandler, type KnownProcess, totalRate } from '../services/directory.js';
import { leastHealthy, uptimeMs } from '../services/handler-state.js';
import { recentServices } from '../services/service-status.js';
import type { ServiceDetail, ServiceHandler, ServiceInstance } from './api-types.js';

/** A service that restarts in a loop leaves many departed instances. */
const DEPARTED_MAX = 5;

/** Throws 404 unless the service is running or has recently stopped, and 503 if that cannot be told. */
export function serviceDetail(sample: Sample, name: string): ServiceDetail {
  const { directory } = sample;
  const service = recentServices(sample).find((each) => each.name === name);
  if (service === undefined) throw notListed(`announced service ${JSON.stringify(name)}`, directory.whyIncomplete);
  const live = service.live.map((process) => instanceOf(process, undefined));
  const silence = hearsProcesses(sample) ? 'silent' : 'unknown';
  const departed = service.departed.slice(-DEPARTED_MAX).map((process) => instanceOf(process, silence));
  const handlers = directory.handlers().filter((handler) => handler.service === name);
  return {
    name,
    instances: [...live.sort((left, right) => (left.instance < right.instance ? -1 : 1)), ...departed.reverse()],
    ...(service.status !== 'unknown' && {
      handlers: [...Map.groupBy(handlers, ({ series }) => series).values()]
        .map(handlerOf)
        .sort((left, right) => (left.name < right.name ? -1 : 1)),
    }),
  };
}

/** `silence` is the status of a process that no longer announces itself. */
function instanceOf(
  { announcement, seenAtMs }: KnownProcess,
  silence: 'silent' | 'unknown' | undefined,
): ServiceInstance {
  const { instance, host, pid, engine, reason, settings } = announcement;
  const status = announcement.status === 'closed' ? 'stopped' : (silence ?? announcement.status);
  return { instance, host, pid, engine, status, reason, uptimeMs: uptimeMs(announcement), seenAtMs, settings };
}

function handlerOf(instances: readonly KnownHandler[]): ServiceHandler {
  const { state, handler } = leastHealthy(instances)!;
  const total = (field: 'inFlight' | 'handled' | 'retried' | 'deadLettered'): number =>
    sum(instances.map((each) => each.handler[field]));
  const eventKinds = [...new Set(instances.flatMap((each) => each.handler.eventKinds ?? []))];
  const skipped = new Map<string, number>();
  for (const [kind, count] of instances.flatMap((each) => Object.entries(each.handler.skippedKinds ?? {})))
    skipped.set(kind, (skipped.get(kind) ?? 0) + count);
  return {
    name: handler.name,
    group: handler.group,
    state,
    reason: handler.reason ?? handler.notice,
    schedule: handler.schedule?.when,
    rate: totalRate(instances),
    inFlight: total('inFlight'),
    handled: total('handled'),
    retried: total('retried'),
    deadLettered: total('deadLettered'),
    ...(eventKinds.length > 0 && { eventKinds }),
    ...(skipped.size > 0 && { skippedKinds: Object.fromEntries(skipped) }),
    settings: handler.settings,
  };
}
