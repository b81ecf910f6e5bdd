import type { GroupLimitChanges, GroupLimits, TenantRate } from '@trunkline/bus';
import { hasRole } from '@trunkline/kernel';
import { CliError, UsageError } from '../core/errors.js';
import type { Session } from '../core/session.js';
import type { TableView } from '../core/table.js';
import { workersOf } from './paused.js';
import { requireStored } from './stored.js';

export interface LimitOptions {
  readonly concurrency?: number | 'none';
  readonly globalConcurrency?: number | 'none';
  readonly rate?: { readonly count: number; readonly perMs: number } | 'none';
  readonly rateScope?: 'process' | 'global';
  readonly tenantConcurrency?: number | 'none';
  readonly tenantRate?: TenantRate | 'none';
  readonly clear?: boolean;
}

/** Applies the given changes, if any, and prints the stored limits. */
export async function limits(session: Session, name: string, options: LimitOptions): Promise<void> {
  const changes = changesOf(options);
  if (hasRole(name, 'schedule')) throw new CliError(`${name} is a schedule, which has no limits`);
  if ((changes.tenantConcurrency ?? changes.tenantRate ?? undefined) !== undefined)
    await requireStored(session, name, 'a limit for tenants');
  const workers = await workersOf(session, name);
  await (options.clear === true ? workers.clearLimits() : workers.setLimits(changes));
  const stored = await workers.getLimits();
  session.print.result(stored, () => limitsTable(stored));
}

function changesOf(options: LimitOptions): GroupLimitChanges {
  const { concurrency, globalConcurrency, rate, rateScope, tenantConcurrency, tenantRate } = options;
  if (rateScope !== undefined && typeof rate !== 'object') throw new UsageError('--rate-scope needs --rate COUNT/TIME');
  const scope = rateScope && { global: rateScope === 'global' };
  return {
    concurrency: concurrency === 'none' ? null : concurrency,
    globalConcurrency: globalConcurrency === 'none' ? null : globalConcurrency,
    rate: rate === 'none' ? null : rate && { ...rate, ...scope },
    tenantConcurrency: tenantConcurrency === 'none' ? null : tenantConcurrency,
    tenantRate: tenantRate === 'none' ? null : tenantRate,
  };
}

function limitsTable({ concurrency, globalConcurrency, rate, tenantConcurrency, tenantRate }: GroupLimits): TableView {
  const scope = rate?.global === undefined ? '' : rate.global ? ', in all processes' : ', in each process';
  const rows = [
    ['concurrency', concurrency],
    ['global concurrency', globalConcurrency],
    ['rate', rate && `${rate.count} per ${rate.perMs} ms${scope}`],
    ['tenant concurrency', tenantConcurrency],
    ['tenant rate', tenantRate && `${tenantRate.count} per ${tenantRate.perMs} ms`],
  ];
  return {
    head: ['limit', 'value'],
    rows: rows.filter(([, value]) => value !== undefined),
    empty: 'no limits are stored; the workers use their own options',
  };
}
