import type { ReactNode } from 'react';
import type { RetryResult } from '../../../../libs/console/src/queues/api-types.js';
import { path } from '../api/index.js';
import { RotateCw, Trash2 } from '../ui/icons.js';
import { ActionButton, Facts, formatCount, plural } from '../ui/index.js';
import { isFinished } from './job-controls.js';
import { NAME_FIELDS, NAME_LABELS, type Names } from './job-filters.js';
import type { JobSelection } from './job-selection.js';

interface BulkActionsProps {
  readonly queue: string;
  readonly state: string;
  readonly names: Names;
  /** The jobs that match, if that is known. */
  readonly total: number | undefined;
  readonly selection: JobSelection;
}

/** The actions on the selected jobs or, without a selection, on all that match the filters. */
export function BulkActions({ queue, state, names, total, selection }: BulkActionsProps): ReactNode {
  if (selection.ids.size > 0) {
    return (
      <ActionButton<RetryResult>
        variant="primary"
        icon={RotateCw}
        path={path`/queues/${queue}/jobs/retry`}
        body={{ ids: [...selection.ids] }}
        success={retriedText}
        onDone={() => selection.set([...selection.ids], false)}
      >
        Retry {formatCount(selection.ids.size)} selected
      </ActionButton>
    );
  }
  if (!isFinished(state)) return undefined;
  const scope = (effect: string): ReactNode => (
    <>
      <Facts
        items={[
          ['Queue', queue],
          ...NAME_FIELDS.map((field) => [NAME_LABELS[field], names[field] || undefined] as const),
          ['Matching now', total !== undefined && plural(total, 'job')],
        ]}
      />
      <p>{effect}</p>
    </>
  );
  const removal =
    state === 'failed'
      ? 'Their dead letters are discarded, so they can never run again.'
      : 'Their results and output are removed with them.';
  return (
    <>
      {state === 'failed' && (
        <ActionButton<RetryResult>
          icon={RotateCw}
          disabled={total === 0}
          path={path`/queues/${queue}/jobs/retry-all`}
          body={names}
          confirm={{
            title: 'Retry these failed jobs?',
            text: scope('Each is enqueued again, and its dead letter is closed.'),
            label: 'Retry jobs',
          }}
          success={retriedText}
        >
          Retry all
        </ActionButton>
      )}
      <ActionButton<{ readonly removed: number }>
        variant="danger"
        icon={Trash2}
        disabled={total === 0}
        path={path`/queues/${queue}/clean`}
        body={{ state, ...names }}
        confirm={{ title: `Remove these ${state} jobs?`, text: scope(removal), label: 'Remove jobs' }}
        success={({ removed }) => `Removed ${plural(removed, 'job')}`}
      >
        Clean
      </ActionButton>
    </>
  );
}

function retriedText({ retried, skipped = [] }: RetryResult): string {
  const others =
    skipped.length === 0 ? '' : `, and skipped ${formatCount(skipped.length)} no longer in the failed state`;
  return `Retried ${plural(retried, 'job')}${others}`;
}
