import { type ReactNode, useMemo } from 'react';
import type { SetView } from '../../../../libs/console/src/queues/api-types.js';
import { path } from '../api/index.js';
import { Ban } from '../ui/icons.js';
import { ActionButton, Badge, type Column, plural } from '../ui/index.js';
import { affectedJobs } from './affected-jobs.js';
import { JobNameLink } from './job-filters.js';
import { NamedList, actionsColumn, countColumn } from './named-list.js';

const STATES = {
  open: { label: 'Open', tone: 'info' },
  sealed: { label: 'Sealed', tone: 'accent' },
  ended: { label: 'Ended', tone: 'success' },
} as const;

export function Sets({ queue }: { readonly queue: string }): ReactNode {
  const columns = useMemo(
    (): Column<SetView>[] => [
      {
        id: 'name',
        header: 'Set',
        truncate: true,
        cell: ({ name }) => <JobNameLink queue={queue} field="set" name={name} />,
      },
      {
        id: 'state',
        header: 'State',
        cell: ({ state, isCancelled }) => (
          <Badge dot tone={isCancelled ? 'neutral' : STATES[state].tone}>
            {STATES[state].label}
            {isCancelled && ', cancelled'}
          </Badge>
        ),
      },
      countColumn('Unfinished', unfinishedOf),
      countColumn('Completed', ({ counts }) => counts.completed),
      countColumn('Failed', ({ counts }) => counts.failed),
      countColumn('Cancelled', ({ counts }) => counts.cancelled),
      actionsColumn((set) => <CancelButton queue={queue} set={set} />),
    ],
    [queue],
  );
  return <NamedList key={queue} isSearchable title="Sets" path={path`/queues/${queue}/sets`} columns={columns} />;
}

function unfinishedOf({ counts }: SetView): number {
  return counts.delayed + counts.waiting + counts.running + counts.retrying;
}

function CancelButton({ queue, set }: { readonly queue: string; readonly set: SetView }): ReactNode {
  if (set.isCancelled || (set.state === 'ended' && unfinishedOf(set) === 0)) return undefined;
  const { delayed, waiting, running, retrying } = set.counts;
  const effect =
    'Its unfinished and future members are cancelled, and running ones are aborted. Its final job still runs.';
  return (
    <ActionButton<{ readonly cancelled: number }>
      small
      variant="danger"
      icon={Ban}
      path={path`/queues/${queue}/set/cancel`}
      body={{ set: set.name }}
      confirm={{
        title: 'Cancel this set?',
        text: affectedJobs(set.name, effect, { delayed, waiting, running, retrying }),
        label: 'Cancel set',
      }}
      success={({ cancelled }) => `Cancelled ${plural(cancelled, 'job')}`}
    >
      Cancel
    </ActionButton>
  );
}
