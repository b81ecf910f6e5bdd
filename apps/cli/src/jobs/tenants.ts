import type { TenantHandle, TenantRate, TenantStatus } from '@trunkline/bus';
import type { Session } from '../core/session.js';
import { type TableView, quoted } from '../core/table.js';
import { formatDuration, formatTime } from '../core/time.js';
import { requireStored } from '../queues/stored.js';
import { printCancelled } from './jobs.js';
import { type PageOptions, printPage } from './pages.js';
import { rawQueue } from './raw-queue.js';
import { requireTracked } from './tracked.js';

export interface TenantLimitOptions {
  readonly weight?: number | 'none';
  readonly concurrency?: number | 'none';
  readonly rate?: TenantRate | 'none';
}

export async function list(session: Session, queue: string, { limit, after }: PageOptions): Promise<void> {
  await requireStored(session, queue, 'a tenant');
  printPage(session, await (await session.bus()).jobs(rawQueue(queue)).tenants({ limit, after }), tenantsTable);
}

/** Applies the given changes, if any, and prints the tenant. */
export async function limits(
  session: Session,
  queue: string,
  name: string,
  options: TenantLimitOptions,
): Promise<void> {
  const tenant = await tenantOf(session, queue, name);
  const { weight, concurrency, rate } = options;
  if ((weight ?? concurrency ?? rate) !== undefined)
    await tenant.setLimits({ weight: orNull(weight), concurrency: orNull(concurrency), rate: orNull(rate) });
  const counts = { delayed: 0, waiting: 0, running: 0, retrying: 0 };
  const status = (await tenant.status()) ?? { name, counts, limits: {}, isPaused: false };
  session.print.result(status, () => tenantsTable([status]));
}

export async function pause(session: Session, queue: string, name: string): Promise<void> {
  const tenant = await tenantOf(session, queue, name);
  const isKnown = (await tenant.status()) !== undefined;
  await tenant.pause();
  session.print.note(`paused tenant ${quoted(name)}${isKnown ? '' : ', which has no unfinished jobs'}`);
}

export async function resume(session: Session, queue: string, name: string): Promise<void> {
  const tenant = await tenantOf(session, queue, name);
  const { isPaused = false, slowedUntilMs } = (await tenant.status()) ?? {};
  await tenant.resume();
  const wasWaiting = isPaused || slowedUntilMs !== undefined;
  session.print.note(wasWaiting ? `resumed tenant ${quoted(name)}` : `tenant ${quoted(name)} was not paused`);
}

export async function purge(session: Session, queue: string, name: string): Promise<void> {
  const tenant = await tenantOf(session, queue, name);
  await session.confirm(`cancel every delayed, waiting and retrying job of tenant ${quoted(name)} in ${queue}`);
  printCancelled(session, queue, await tenant.purge());
}

export async function erase(session: Session, queue: string, name: string): Promise<void> {
  const tenant = await tenantOf(session, queue, name);
  await requireTracked(session, queue);
  await session.confirm(`permanently delete every job, dead letter and schedule of tenant ${quoted(name)} in ${queue}`);
  const { schedules, jobs, deadLetters } = await tenant.erase();
  const counts = `jobs: ${jobs}, dead letters: ${deadLetters}, stored schedules: ${schedules}`;
  session.print.result({ queue, tenant: name, schedules, jobs, deadLetters }, () => `erased ${counts}`);
  session.print.note('payloads in a claim store stay until they expire; erase() in a service with claims deletes them');
}

async function tenantOf(session: Session, queue: string, name: string): Promise<TenantHandle> {
  await requireStored(session, queue, 'a tenant');
  return (await session.bus()).tenant(rawQueue(queue), name);
}

function orNull<T>(value: T | 'none'): T | null {
  return value === 'none' ? null : value;
}

function tenantsTable(tenants: readonly TenantStatus[]): TableView {
  return {
    head: ['tenant', 'state', 'waiting', 'running', 'retrying', 'delayed', 'weight', 'concurrency', 'rate'],
    rows: tenants.map(({ name, isPaused, slowedUntilMs, counts, limits: { weight, concurrency, rate } }) => [
      name,
      isPaused ? 'paused' : slowedUntilMs === undefined ? 'active' : `slowed until ${formatTime(slowedUntilMs)}`,
      counts.waiting,
      counts.running,
      counts.retrying,
      counts.delayed,
      weight,
      concurrency,
      rate && `${rate.count}/${formatDuration(rate.perMs)}`,
    ]),
    empty: 'no tenant has unfinished jobs or settings',
  };
}
