import { type ReactNode, useState } from 'react';
import type { JobView } from '../../../../libs/console/src/queues/api-types.js';
import type { Column } from '../ui/index.js';

export interface JobSelection {
  readonly ids: ReadonlySet<string>;
  readonly set: (ids: readonly string[], isSelected: boolean) => void;
}

/** The selected jobs. They stay selected across pages and reloads of the list, until `scope` changes. */
export function useJobSelection(scope: string): JobSelection {
  const [current, setCurrent] = useState({ scope, ids: new Set<string>() });
  if (current.scope !== scope) setCurrent({ scope, ids: new Set() });
  const set: JobSelection['set'] = (changed, isSelected) =>
    setCurrent((before) => {
      const others = [...before.ids].filter((id) => !changed.includes(id));
      return { ...before, ids: new Set(isSelected ? [...others, ...changed] : others) };
    });
  return { ids: current.ids, set };
}

/** A checkbox for each failed job, and one for all those on the page. */
export function selectionColumn(jobs: readonly JobView[], selection: JobSelection): Column<JobView> {
  const checkbox = (label: string, ids: readonly string[]): ReactNode => (
    <label className="job-select">
      <input
        type="checkbox"
        aria-label={label}
        checked={ids.every((id) => selection.ids.has(id))}
        onChange={({ target }) => selection.set(ids, target.checked)}
      />
    </label>
  );
  const failed = jobs.filter(({ state }) => state === 'failed').map(({ id }) => id);
  return {
    id: 'selection',
    width: 1,
    header: checkbox('Select the failed jobs on this page', failed),
    cell: ({ id, state }) => state === 'failed' && checkbox(`Select ${id}`, [id]),
  };
}
