import type { ReactNode } from 'react';
import type { CallList, CallSummary } from '../../../../libs/console/src/calls/api-types.js';
import { useLive } from '../api/index.js';
import { UncheckedNotice, areGroupsListed } from '../overview/unchecked-notice.js';
import { ArrowLeftRight } from '../ui/icons.js';
import {
  Card,
  EmptyState,
  Loaded,
  Page,
  SearchInput,
  Stat,
  Stats,
  formatCount,
  formatDuration,
  formatRate,
  plural,
  useFilters,
} from '../ui/index.js';
import { CallTable } from './call-table.js';

export function CallsScreen(): ReactNode {
  const live = useLive<CallList>('/calls/live');
  return (
    <Page title="Calls" description="The rate, latency and failures of requests.">
      <Loaded query={live}>{(list) => <Calls list={list} />}</Loaded>
    </Page>
  );
}

function Calls({ list: { calls, windowMs, unchecked } }: { readonly list: CallList }): ReactNode {
  const [{ q }, setFilters] = useFilters({ q: '' });
  const total = (value: (call: CallSummary) => number | undefined): number | undefined => {
    const known = calls.flatMap((call) => value(call) ?? []);
    return known.length === 0 ? undefined : known.reduce((sum, each) => sum + each, 0);
  };
  const period = `in the last ${formatDuration(windowMs)}`;
  const timeouts = total(({ outcomes, measuredBy }) => (measuredBy === 'callers' ? outcomes?.timeouts : undefined));
  const errors = total(({ outcomes }) => outcomes?.errors);
  const missing = total(({ responders }) => (responders === undefined ? undefined : Number(responders === 0)));
  const isListed = areGroupsListed({ unchecked });
  const none = isListed ? 'No calls are known' : 'The calls cannot be listed';
  const empty = (
    <EmptyState icon={ArrowLeftRight} title={calls.length === 0 ? none : 'No calls match the filter'}>
      {calls.length === 0 && isListed && 'A call appears when a service sends a request or starts a responder.'}
    </EmptyState>
  );
  return (
    <>
      <UncheckedNotice unchecked={unchecked} />
      <Stats>
        <Stat
          label="Requests"
          value={formatRate(total(({ perSecond }) => perSecond))}
          hint={calls.length > 0 && `to ${plural(calls.length, 'call')}`}
        />
        <Stat label="Timeouts" value={formatCount(timeouts)} hint={period} tone={timeouts ? 'danger' : undefined} />
        <Stat label="Errors" value={formatCount(errors)} hint={period} tone={errors ? 'danger' : undefined} />
        <Stat
          label="Without responders"
          value={formatCount(missing)}
          hint="calls, now"
          tone={missing ? 'danger' : undefined}
        />
      </Stats>
      <Card
        title="All calls"
        description={`Latencies and failures ${period}`}
        actions={<SearchInput label="Filter by name" value={q} onChange={(value) => setFilters({ q: value })} />}
        flush
      >
        <CallTable
          rows={calls.filter(({ name }) => name.toLowerCase().includes(q.trim().toLowerCase()))}
          empty={empty}
        />
      </Card>
    </>
  );
}
