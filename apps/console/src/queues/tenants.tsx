import { type ReactNode, useMemo } from 'react';
import type { TenantView } from '../../../../libs/console/src/queues/api-types.js';
import { path } from '../api/index.js';
import { Ban, Pause, Play } from '../ui/icons.js';
import { ActionButton, Badge, type Column, formatDateTime, formatDuration, plural } from '../ui/index.js';
import { affectedJobs } from './affected-jobs.js';
import { JobNameLink } from './job-filters.js';
import { NamedList, actionsColumn, countColumn } from './named-list.js';
import { PauseTenantButton } from './pause-tenant.js';
import { TenantLimitsButton } from './tenant-limits.js';

export function Tenants({ queue, isTracked }: { readonly queue: string; readonly isTracked: boolean }): ReactNode {
  const columns = useMemo(
    (): Column<TenantView>[] => [
      {
        id: 'name',
        header: 'Tenant',
        truncate: true,
        cell: ({ name }) => (isTracked ? <JobNameLink queue={queue} field="tenant" name={name} /> : name),
      },
      { id: 'state', header: 'State', cell: stateOf },
      countColumn('Waiting', ({ counts }) => counts.waiting),
      countColumn('Running', ({ counts }) => counts.running),
      countColumn('Retrying', ({ counts }) => counts.retrying),
      countColumn('Delayed', ({ counts }) => counts.delayed),
      { id: 'limits', header: 'Own limits', truncate: true, cell: limitsOf },
      actionsColumn((tenant) => <TenantActions queue={queue} tenant={tenant} />),
    ],
    [queue, isTracked],
  );
  return (
    <NamedList
      key={queue}
      title="Tenants"
      path={path`/queues/${queue}/tenants`}
      columns={columns}
      isSearchable
      action={(search) => <PauseTenantButton queue={queue} suggestion={search} />}
      emptyText="A tenant is listed while it has unfinished jobs, limits of its own or a pause."
    />
  );
}

function stateOf({ settings: { isPaused, heldUntilMs } }: TenantView): ReactNode {
  if (isPaused === true)
    return (
      <Badge dot tone="warning">
        Paused
      </Badge>
    );
  if (heldUntilMs === undefined)
    return (
      <Badge dot tone="success">
        Active
      </Badge>
    );
  return (
    <Badge dot tone="warning" title={`Until ${formatDateTime(heldUntilMs)}`}>
      Slowed
    </Badge>
  );
}

function limitsOf({ settings: { weight, concurrency, rate } }: TenantView): ReactNode {
  const parts = [
    weight !== undefined && `weight ${weight}`,
    concurrency !== undefined && `${concurrency} at once`,
    rate !== undefined && `${rate.count} per ${formatDuration(rate.perMs)}`,
  ];
  const text = parts.filter(Boolean).join(', ');
  return <span title={text}>{text || '–'}</span>;
}

function TenantActions({ queue, tenant }: { readonly queue: string; readonly tenant: TenantView }): ReactNode {
  const { name, settings } = tenant;
  const { delayed, waiting, retrying } = tenant.counts;
  const about = (effect: string): ReactNode => affectedJobs(name, effect, { delayed, waiting, retrying });
  const common = { small: true, body: { tenant: name } };
  return (
    <>
      <TenantLimitsButton queue={queue} tenant={tenant} />
      {(settings.isPaused === true || settings.heldUntilMs !== undefined) && (
        <ActionButton {...common} icon={Play} path={path`/queues/${queue}/tenant/resume`} success="Resumed the tenant">
          Resume
        </ActionButton>
      )}
      {settings.isPaused !== true && (
        <ActionButton
          {...common}
          icon={Pause}
          path={path`/queues/${queue}/tenant/pause`}
          confirm={{
            title: 'Pause this tenant?',
            text: about('Its running jobs finish. Its other jobs, including future ones, wait until it is resumed.'),
            label: 'Pause tenant',
          }}
          success="Paused the tenant"
        >
          Pause
        </ActionButton>
      )}
      <ActionButton<{ readonly cancelled: number }>
        {...common}
        variant="danger"
        icon={Ban}
        path={path`/queues/${queue}/tenant/purge`}
        confirm={{
          title: 'Purge this tenant?',
          text: about(
            'Its delayed, waiting and retrying jobs of every kind are cancelled, including those that arrive before you confirm. They cannot be retried.',
          ),
          label: 'Purge tenant',
        }}
        success={({ cancelled }) => `Cancelled ${plural(cancelled, 'job')}`}
      >
        Purge
      </ActionButton>
    </>
  );
}
