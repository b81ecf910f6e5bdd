import { type ReactNode, useState } from 'react';
import type { JobStateName, JobView } from '../../../../libs/console/src/queues/api-types.js';
import type { Column } from '../ui/index.js';

export interface JobSelection {
  /** By id, the state in which each job was selected. */
  readonly states: ReadonlyMap<string, JobStateName>;
  readonly add: (jobs: readonly JobView[]) => void;
  readonly remove: (ids: readonly string[]) => void;
}

type Entry = readonly [id: string, state: JobStateName];

/** The selected jobs. They stay selected across pages and reloads of the list, until `scope` changes. */
export function useJobSelection(scope: string): JobSelection {
  const [current, setCurrent] = useState({ scope, states: new Map<string, JobStateName>() });
  if (current.scope !== scope) setCurrent({ scope, states: new Map() });
  const update = (change: (entries: Entry[]) => Entry[]): void =>
    setCurrent((before) => ({ ...before, states: new Map(change([...before.states])) }));
  return {
    states: current.states,
    add: (jobs) => update((entries) => [...entries, ...jobs.map(({ id, state }): Entry => [id, state])]),
    remove: (ids) => update((entries) => entries.filter(([id]) => !ids.includes(id))),
  };
}

export function isSelectable({ state }: JobView): boolean {
  return state !== 'completed' && state !== 'cancelled';
}

/** A checkbox for each unfinished or failed job, and one for all those on the page. */
export function selectionColumn(jobs: readonly JobView[], selection: JobSelection): Column<JobView> {
  const checkbox = (label: string, covered: readonly JobView[]): ReactNode => (
    <label className="job-select">
      <input
        type="checkbox"
        aria-label={label}
        checked={covered.every(({ id }) => selection.states.has(id))}
        onChange={({ target }) =>
          target.checked ? selection.add(covered) : selection.remove(covered.map(({ id }) => id))
        }
      />
    </label>
  );
  const selectable = jobs.filter(isSelectable);
  const noun = selectable.every(({ state }) => state === 'failed') ? 'failed jobs' : 'jobs';
  return {
    id: 'selection',
    width: 1,
    header: checkbox(`Select the ${noun} on this page`, selectable),
    cell: (job) => isSelectable(job) && checkbox(`Select ${job.id}`, [job]),
  };
}
