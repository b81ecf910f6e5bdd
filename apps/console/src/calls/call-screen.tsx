import type { ReactNode } from 'react';
import { Link } from 'wouter';
import type { CallDetail, CallService } from '../../../../libs/console/src/calls/api-types.js';
import { path, useLive, withParams } from '../api/index.js';
import { HistoryCard } from '../history/history-card.js';
import { Amount } from '../overview/cells.js';
import { UncheckedNotice } from '../overview/unchecked-notice.js';
import { MessagesSquare, Waypoints } from '../ui/icons.js';
import {
  ButtonLink,
  Card,
  type Column,
  DataTable,
  Loaded,
  Notice,
  Page,
  Stat,
  Stats,
  formatCount,
  formatDuration,
  formatPercent,
  formatRate,
  plural,
  usePathParams,
} from '../ui/index.js';
import { CallTimeCharts, LatencyHistogram } from './call-charts.js';
import { formatPercentile } from './latency.js';

type Failure = CallDetail['failures'][number];

const failuresOf = ({ outcomes }: CallService): number => outcomes.timeouts + outcomes.unanswered + outcomes.errors;

const SERVICE_COLUMNS: readonly Column<CallService>[] = [
  {
    id: 'service',
    header: 'Service',
    truncate: true,
    value: ({ service }) => service,
    cell: ({ service }) => <Link href={withParams('/map', { node: `service:${service}` })}>{service}</Link>,
  },
  { id: 'role', header: 'Role', value: ({ role }) => role },
  {
    id: 'instances',
    header: 'Instances',
    numeric: true,
    value: ({ instances }) => instances,
    cell: ({ instances }) => formatCount(instances),
  },
  {
    id: 'rate',
    header: 'Rate',
    numeric: true,
    value: ({ rate }) => rate?.perSecond,
    cell: ({ rate }) => formatRate(rate?.perSecond),
  },
  {
    id: 'p95',
    header: 'p95',
    numeric: true,
    value: ({ outcomes }) => outcomes.latency?.p95Ms,
    cell: ({ outcomes }) => formatPercentile(outcomes.latency, 'p95Ms'),
  },
  {
    id: 'failures',
    header: 'Failures',
    numeric: true,
    value: failuresOf,
    cell: (row) => <Amount value={failuresOf(row)} tone="danger" />,
  },
];

const FAILURE_COLUMNS: readonly Column<Failure>[] = [
  {
    id: 'type',
    header: 'Error',
    truncate: true,
    width: '75%',
    value: ({ type }) => type,
    cell: ({ type }) => <code>{type}</code>,
  },
  {
    id: 'count',
    header: 'Requests',
    numeric: true,
    value: ({ count }) => count,
    cell: ({ count }) => formatCount(count),
  },
];

export function CallScreen(): ReactNode {
  const { name } = usePathParams<'name'>();
  const live = useLive<CallDetail>(path`/call/${name}/live`);
  const { windowMs, measuredBy } = live.data ?? {};
  const actions = (
    <>
      <ButtonLink icon={MessagesSquare} href={withParams('/messages', { channel: name })}>
        Browse requests
      </ButtonLink>
      <ButtonLink icon={Waypoints} href={withParams('/map', { node: `contract:${name}` })}>
        Show on the map
      </ButtonLink>
    </>
  );
  return (
    <Page
      title={name}
      parents={[{ label: 'Calls', href: '/calls' }]}
      description={measuredBy && `The last ${formatDuration(windowMs)}, measured by its ${measuredBy}.`}
      actions={actions}
    >
      <Loaded query={live}>{(call) => <Call call={call} />}</Loaded>
    </Page>
  );
}

function Call({ call }: { readonly call: CallDetail }): ReactNode {
  const note = (text: string): ReactNode => <p className="card-body muted">{text}</p>;
  return (
    <>
      {call.responders === 0 && (
        <Notice tone="danger" title="This call has no responders">
          Its requests fail until a service that responds to it is running.
        </Notice>
      )}
      <UncheckedNotice unchecked={call.unchecked} />
      <CallStats call={call} />
      {call.outcomes === undefined ? (
        <Notice title="No latencies or failures are known">
          No process announces that it sends or handles this call.
        </Notice>
      ) : (
        <>
          <CallTimeCharts call={call} />
          <LatencyHistogram call={call} />
          <div className="columns">
            <Card title="Services" flush>
              <DataTable
                label="Services"
                rows={call.services}
                columns={SERVICE_COLUMNS}
                rowKey={({ role, service }) => `${role} ${service}`}
                pageSize={10}
              />
            </Card>
            <Card title="Failures" flush>
              <DataTable
                label="Failures"
                rows={call.failures}
                columns={FAILURE_COLUMNS}
                rowKey={({ type }) => `type ${type}`}
                pageSize={10}
                empty={note('No request failed in this period.')}
              />
            </Card>
          </div>
        </>
      )}
      <HistoryCard path={path`/call/${call.name}/history`} of="call" />
    </>
  );
}

function CallStats({
  call: { perSecond, outcomes, responders, timeoutMs, measuredBy },
}: {
  readonly call: CallDetail;
}): ReactNode {
  const latency = outcomes?.latency;
  const timeouts = measuredBy === 'callers' ? outcomes?.timeouts : undefined;
  const errors = outcomes?.errors;
  return (
    <Stats>
      <Stat
        label="Requests"
        value={formatRate(perSecond)}
        hint={outcomes && `${formatCount(outcomes.requests)} in total`}
      />
      <Stat
        label="Median latency"
        value={formatPercentile(latency, 'p50Ms')}
        hint={latency && `mean ${formatDuration(latency.meanMs)}`}
      />
      <Stat
        label="99th percentile"
        value={formatPercentile(latency, 'p99Ms')}
        hint={latency && `95th ${formatPercentile(latency, 'p95Ms')}`}
      />
      <Stat
        label="Timeouts"
        value={formatCount(timeouts)}
        tone={timeouts ? 'danger' : undefined}
        hint={timeoutMs ? `after ${formatDuration(timeoutMs)} by default` : undefined}
      />
      <Stat
        label="Errors"
        value={formatCount(errors)}
        tone={errors ? 'danger' : undefined}
        hint={outcomes?.requests ? `${formatPercent(outcomes.errors / outcomes.requests)} of requests` : undefined}
      />
      <Stat
        label="Responders"
        value={formatCount(responders)}
        tone={responders === 0 ? 'danger' : undefined}
        hint={outcomes?.unanswered ? `${plural(outcomes.unanswered, 'request')} found none` : undefined}
      />
    </Stats>
  );
}
