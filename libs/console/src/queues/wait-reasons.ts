import type { AnnouncedHandler } from '@trunkline/bus/engine';
import { sum } from '../inventory/figures.js';
import { counted, duration } from '../overview/wording.js';
import type { JobView, QueueLimits, QueueStats, TenantView, WaitReason } from './api-types.js';
import { postponedWait } from './limit-waits.js';

export interface QueueFacts {
  readonly stats: Pick<QueueStats, 'isPaused' | 'workers' | 'limits'>;
  /** The workers that announce themselves, which may be fewer than those that are connected. */
  readonly handlers: readonly AnnouncedHandler[];
  readonly nowMs: number;
}

export interface JobFacts {
  readonly state: JobView['state'];
  readonly kind?: string | undefined;
  readonly times?: JobView['times'];
  readonly tenant?: TenantView | undefined;
  /** A running or retrying job with the same key. */
  readonly keyHolder?: Pick<JobView, 'id' | 'state'> | undefined;
}

type Reasons = Generator<WaitReason, void, undefined>;

const UNKNOWN: WaitReason = {
  code: 'unknown',
  text: 'No pause or limit is known to hold it. It may wait for an earlier job with the same key, or for a run that it has replaced.',
};

/** Why a delayed, waiting or retrying job has not started. It names only causes that the facts show. */
export function waitReasons(queue: QueueFacts, job: JobFacts): WaitReason[] {
  const reasons = [...pauses(queue, job), ...missingWorkers(queue, job), ...holds(queue, job), ...timers(queue, job)];
  if (reasons.length === 0) reasons.push(...keyOrder(queue, job));
  if (reasons.length === 0) reasons.push(...tenantLimits(queue, job), ...workerLimits(queue, job));
  return reasons.length === 0 ? [UNKNOWN] : reasons;
}

/** The reasons of a queue's oldest waiting job. Empty if no job waits. */
export function backlogReasons(stats: QueueStats, handlers: readonly AnnouncedHandler[], nowMs: number): WaitReason[] {
  const reasons = reasonsInStore(stats, handlers, nowMs);
  const postponed = postponedWait(handlers, nowMs);
  if (postponed === undefined || postponed.waitMs <= (stats.oldestWaitingMs ?? 0)) return reasons;
  return [
    { code: 'rate', text: postponed.reason },
    ...reasons.filter(({ code }) => code !== 'rate' && code !== 'unknown'),
  ];
}

/** The reasons of the oldest job that the store counts as waiting. */
function reasonsInStore(stats: QueueStats, handlers: readonly AnnouncedHandler[], nowMs: number): WaitReason[] {
  const { isStored, oldestWaiting, unfinished = 0 } = stats;
  const hasWaiting = isStored === true ? oldestWaiting !== undefined : unfinished > runningIn(handlers);
  const reasons = hasWaiting ? waitReasons({ stats, handlers, nowMs }, { state: 'waiting', ...oldestWaiting }) : [];
  const tenant = oldestWaiting?.tenant;
  if (!tenant?.counts.retrying) return reasons;
  // The job's key is not known here, and nothing shows that the tenant's rate has been reached.
  const text = `The tenant ${tenant.name} has ${counted(tenant.counts.retrying, 'job')} in a backoff. Later jobs with the same key wait.`;
  return reasons.map((reason) => (reason.code === 'tenant-rate' ? { code: 'key', text } : reason));
}

function* pauses({ stats }: QueueFacts, { tenant }: JobFacts): Reasons {
  if (stats.isPaused) yield { code: 'queue-paused', text: 'The queue is paused.' };
  if (tenant?.settings.isPaused === true) yield { code: 'tenant-paused', text: `The tenant ${tenant.name} is paused.` };
}

function* missingWorkers(queue: QueueFacts, job: JobFacts): Reasons {
  if (queue.stats.workers === 0) return yield { code: 'no-workers', text: 'The queue has no workers.' };
  if (!areAllAnnounced(queue)) return;
  const eligible = eligibleWorkers(queue, job);
  const [first] = eligible;
  if (first === undefined) {
    const jobs = job.kind ? `the kind ${job.kind}` : 'jobs without a kind';
    yield { code: 'no-worker-for-kind', text: `No worker handles ${jobs}.` };
  } else if (!queue.stats.isPaused && eligible.every(isStopped) && first.heldUntilMs === undefined) {
    const cause = first.state === 'paused' ? 'were paused at their last report' : 'have an open circuit breaker';
    yield { code: 'workers-stopped', text: `Its workers ${cause}.` };
  }
}

/** One worker's hold of a named limit applies to all. Without a limit, each worker holds only itself. */
function* holds(queue: QueueFacts, job: JobFacts): Reasons {
  const eligible = eligibleWorkers(queue, job);
  const held = eligible.find(({ heldUntilMs = 0 }) => heldUntilMs > queue.nowMs);
  if (held === undefined || (held.limitName === undefined && !eligible.every(isStopped))) return;
  const subject = held.limitName === undefined ? 'its workers' : `the limit ${held.limitName}`;
  yield { code: 'rate', text: `A SlowDown holds ${subject} for ${duration(held.heldUntilMs! - queue.nowMs)}.` };
}

function* timers({ nowMs }: QueueFacts, { state, times, tenant }: JobFacts): Reasons {
  const remaining = (untilMs: number): string => duration(Math.max(0, untilMs - nowMs));
  if (state === 'retrying') {
    const end = times?.retryAtMs === undefined ? '' : `, which ends in ${remaining(times.retryAtMs)}`;
    yield { code: 'backoff', text: `It is in a backoff${end}.` };
  }
  if (state === 'delayed') {
    yield times?.dueAtMs === undefined
      ? { code: 'predecessor', text: 'It follows a running job with the same id.' }
      : { code: 'delay', text: `It is due in ${remaining(times.dueAtMs)}.` };
  }
  if (tenant?.settings.heldUntilMs === undefined) return;
  yield {
    code: 'tenant-slowed',
    text: `The tenant ${tenant.name} is slowed for ${remaining(tenant.settings.heldUntilMs)}.`,
  };
}

function* keyOrder({ handlers }: QueueFacts, { keyHolder }: JobFacts): Reasons {
  if (keyHolder === undefined || handlers.some(({ settings }) => settings['order'] === 'none')) return;
  yield { code: 'key', text: `The job ${keyHolder.id} has the same key and is ${keyHolder.state}.` };
}

function* tenantLimits(queue: QueueFacts, { tenant }: JobFacts): Reasons {
  if (tenant === undefined) return;
  const { concurrency = limitOf(queue, 'tenantConcurrency'), rate = rateOf(queue, 'tenantRate') } = tenant.settings;
  if (concurrency !== undefined && tenant.counts.running >= concurrency)
    yield {
      code: 'tenant-concurrency',
      text: `The tenant ${tenant.name} is at its limit of ${counted(concurrency, 'running job')}.`,
    };
  if (rate !== undefined)
    yield { code: 'tenant-rate', text: `The tenant ${tenant.name} is limited to ${rateText(rate)}.` };
}

function* workerLimits(queue: QueueFacts, job: JobFacts): Reasons {
  const total = limitOf(queue, 'globalConcurrency');
  if (total !== undefined && runningIn(queue.handlers) >= total)
    yield { code: 'global-concurrency', text: `The queue is at its limit of ${counted(total, 'running job')}.` };
  const rate = rateOf(queue, 'rate');
  const limitName = queue.handlers.find((handler) => handler.limitName !== undefined)?.limitName;
  if (limitName !== undefined) yield { code: 'rate', text: `Its workers share the limit ${limitName}.` };
  else if (rate !== undefined) yield { code: 'rate', text: `Its workers have a rate limit of ${rateText(rate)}.` };
  if (!areAllAnnounced(queue)) return;
  const active = eligibleWorkers(queue, job).filter((handler) => !isStopped(handler));
  if (active.every(({ inFlight, settings }) => inFlight >= Number(settings['concurrency'])))
    yield { code: 'workers-busy', text: `Its workers are fully occupied with ${counted(runningIn(active), 'job')}.` };
  else if (active.every(({ state }) => state !== 'running'))
    yield { code: 'workers-stopped', text: `Its workers report: ${active[0]?.reason ?? active[0]?.state}.` };
}

function areAllAnnounced({ stats: { workers }, handlers }: QueueFacts): boolean {
  return workers !== undefined && handlers.length >= workers;
}

/** A worker that does not announce its kinds may handle any. */
function eligibleWorkers({ handlers }: QueueFacts, { kind = '' }: JobFacts): AnnouncedHandler[] {
  return handlers.filter(({ jobKinds }) => jobKinds?.includes(kind) ?? true);
}

/** The state `failed` is not enough: a worker that reports a problem may still take jobs. */
function isStopped({ state, breaker = 'closed', heldUntilMs, limitName }: AnnouncedHandler): boolean {
  return state === 'paused' || breaker !== 'closed' || (heldUntilMs !== undefined && limitName === undefined);
}

function runningIn(handlers: readonly AnnouncedHandler[]): number {
  return sum(handlers.map(({ inFlight }) => inFlight));
}

/** A stored limit replaces the option of the workers. */
function limitOf(queue: QueueFacts, name: 'globalConcurrency' | 'tenantConcurrency'): number | undefined {
  return queue.stats.limits?.[name] ?? announced(queue, name);
}

function rateOf(queue: QueueFacts, name: 'rate' | 'tenantRate'): QueueLimits['rate'] {
  const [count, perMs] = [announced(queue, `${name}Count`), announced(queue, `${name}PerMs`)];
  return queue.stats.limits?.[name] ?? (count === undefined || perMs === undefined ? undefined : { count, perMs });
}

function announced({ handlers }: QueueFacts, setting: string): number | undefined {
  return handlers.map(({ settings }) => settings[setting]).find((value) => typeof value === 'number');
}

function rateText({ count, perMs }: NonNullable<QueueLimits['rate']>): string {
  return `${counted(count, 'job')} per ${(perMs / 1_000).toLocaleString('en-US')} s`;
}
