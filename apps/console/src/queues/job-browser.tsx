import { type ReactNode, useState } from 'react';
import { useLocation } from 'wouter';
import { typedName } from '../../../../libs/console/src/core/copied-text.js';
import type { JobList, JobStateName } from '../../../../libs/console/src/queues/api-types.js';
import { getJson, path, useApi, withParams } from '../api/index.js';
import { useReadOnly } from '../api/queries.js';
import { Card, DataTable, EmptyState, Loaded, SearchInput, Tabs, formatCount, useFilters } from '../ui/index.js';
import { BulkActions } from './bulk-actions.js';
import { jobColumns } from './job-columns.js';
import { JOB_STATES } from './job-controls.js';
import { JobFilters, useNameDraft } from './job-filters.js';
import { isSelectable, selectionColumn, useJobSelection } from './job-selection.js';
import { jobHref } from './links.js';
import { Pager } from './pager.js';

const PAGE_SIZE = 50;
const ALL_STATES = Object.keys(JOB_STATES) as JobStateName[];
const TABS: readonly { readonly id: string; readonly label: string; readonly states: readonly JobStateName[] }[] = [
  { id: '', label: 'All', states: ALL_STATES },
  { id: 'running,waiting,retrying', label: 'Unfinished', states: ['running', 'waiting', 'retrying'] },
  ...ALL_STATES.map((id) => ({ id, label: JOB_STATES[id].label, states: [id] })),
];

/** The jobs of a tracked queue, by state. */
export function JobBrowser({ queue, isStored }: { readonly queue: string; readonly isStored: boolean }): ReactNode {
  const [filters, setFilters] = useFilters({ state: '', offset: '0', kind: '', tenant: '', set: '' });
  const { state, offset, ...names } = filters;
  const query = useApi<JobList>(path`/queues/${queue}/jobs`, { params: filters, keepPrevious: true });
  const draft = useNameDraft(names, (next) => setFilters({ ...next, offset: '0' }));
  const isApplied = JSON.stringify(draft.names) === JSON.stringify(names);
  const selection = useJobSelection(JSON.stringify([queue, state, names]));
  const { jobs = [], matching } = query.data ?? {};
  const canSelect = !useReadOnly() && jobs.some(isSelectable);
  const columns = [...(canSelect ? [selectionColumn(jobs, selection)] : []), ...jobColumns(queue, isStored, jobs)];
  const isFiltered = Object.values(names).some((name) => name !== '');
  const actions = (
    <>
      <BulkActions
        queue={queue}
        state={state}
        names={draft.names}
        isStored={isStored}
        matching={isApplied && !query.isPlaceholderData ? matching : undefined}
        selection={selection}
        onUseNames={() => isApplied || draft.apply()}
      />
      <JobLookup queue={queue} />
    </>
  );
  const tabs = TABS.map(({ id, label, states }) => ({
    id,
    label,
    count: matching && states.reduce((sum, each) => sum + matching[each], 0),
  }));
  return (
    <Card title="Jobs" className="job-browser" actions={actions} flush>
      {isStored && <JobFilters {...draft} />}
      <div className="card-tabs">
        <Tabs label="Job state" tabs={tabs} value={state} onChange={(id) => setFilters({ state: id, offset: '0' })} />
      </div>
      <Loaded query={query}>
        {(page) => (
          <div inert={query.isPlaceholderData}>
            <DataTable
              label="Jobs"
              rows={page.jobs}
              columns={columns}
              rowKey={({ id }) => id}
              rowHref={({ id }) => jobHref(queue, id)}
              pageSize={PAGE_SIZE}
              initialSort={{ id: 'enqueued', desc: true }}
              empty={
                <EmptyState title={emptyTitle(state, offset)}>{isFiltered && 'Filters match whole names.'}</EmptyState>
              }
            />
            <JobPager
              page={page}
              offset={Number(offset)}
              onChange={(next) => setFilters({ offset: String(next) }, { push: true })}
            />
          </div>
        )}
      </Loaded>
    </Card>
  );
}

function emptyTitle(state: string, offset: string): string {
  if (offset !== '0') return 'No jobs on this page';
  const tab = TABS.find(({ id }) => id === state);
  return state === '' || tab === undefined ? 'No jobs' : `No ${tab.label.toLowerCase()} jobs`;
}

interface JobPagerProps {
  readonly page: JobList;
  readonly offset: number;
  readonly onChange: (offset: number) => void;
}

function JobPager({ page: { cursor, total }, offset, onChange }: JobPagerProps): ReactNode {
  const hasMore = cursor !== undefined;
  const isInRange = total !== undefined && offset < total;
  return (
    <Pager
      summary={
        isInRange &&
        `${formatCount(offset + 1)}–${formatCount(Math.min(total, offset + PAGE_SIZE))} of ${formatCount(total)}`
      }
      pages={[
        ['Newest', offset > 0 && 0],
        ['Newer', offset > 0 && Math.max(0, offset - PAGE_SIZE)],
        ['Older', hasMore && offset + PAGE_SIZE],
      ]}
      onChange={onChange}
    />
  );
}

function JobLookup({ queue }: { readonly queue: string }): ReactNode {
  const [id, setId] = useState('');
  const [, navigate] = useLocation();
  // Spaces and quotes around an id usually come from copying it, unless a job has exactly this id.
  const open = async (): Promise<void> => {
    const exact =
      id !== typedName(id) && (await getJson(withParams(path`/queues/${queue}/job`, { id })).catch(() => false));
    navigate(jobHref(queue, exact === false ? typedName(id) : id));
  };
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        if (id !== '') void open();
      }}
    >
      <SearchInput label="Open a job by id" value={id} onChange={setId} />
    </form>
  );
}
