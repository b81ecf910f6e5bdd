import { type ReactNode, useState } from 'react';
import type { JobList, JobStateName, RetryResult } from '../../../../libs/console/src/queues/api-types.js';
import type { BulkAction } from '../../../../libs/console/src/queues/bulk-api-types.js';
import { path, useReadOnly } from '../api/index.js';
import { Ban, RotateCw, Trash2, Zap } from '../ui/icons.js';
import { ActionButton, Button, Facts, formatCount, plural } from '../ui/index.js';
import { BulkDialog } from './bulk-dialog.js';
import { canRunNow, isFinished } from './job-controls.js';
import { NAME_FIELDS, NAME_LABELS, type Names } from './job-filters.js';
import type { JobSelection } from './job-selection.js';

const ICONS = { runNow: Zap, cancel: Ban, retry: RotateCw, remove: Trash2 } as const;

interface BulkActionsProps {
  readonly queue: string;
  readonly isStored: boolean;
  /** Separated by commas. Empty for all. */
  readonly state: string;
  /** As they are typed, so that an action never covers more than the fields show. */
  readonly names: Names;
  /** The jobs that match the names, if that is known. */
  readonly matching: JobList['matching'];
  readonly selection: JobSelection;
  /** Called when an action on the jobs that match `names` is opened. */
  readonly onUseNames: () => void;
}

type Scope = { readonly ids?: readonly string[]; readonly state?: string };
type ButtonsProps = BulkActionsProps & {
  readonly button: (action: BulkAction, label: string, scope: Scope, disabled?: boolean) => ReactNode;
};

/** The actions on the selected jobs or, without a selection, on all that match the filters. */
export function BulkActions(props: BulkActionsProps): ReactNode {
  const { queue, selection } = props;
  const [pending, setPending] = useState<{ action: BulkAction; scope: Scope }>();
  const isReadOnly = useReadOnly();
  const button: ButtonsProps['button'] = (action, label, scope, disabled = false) => (
    <Button
      icon={ICONS[action]}
      {...((action === 'cancel' || action === 'remove') && { variant: 'danger' })}
      disabled={disabled || isReadOnly}
      title={isReadOnly ? 'The console is read-only' : undefined}
      onClick={() => setPending({ action, scope })}
    >
      {label}
    </Button>
  );
  return (
    <>
      {selection.states.size > 0 ? (
        <SelectionButtons {...props} button={button} />
      ) : (
        <div className="contents" onClickCapture={props.onUseNames}>
          <FilterButtons {...props} button={button} />
        </div>
      )}
      {pending && (
        <BulkDialog
          {...pending}
          queue={queue}
          isStored={props.isStored}
          onClose={() => setPending(undefined)}
          onDone={() => {
            selection.remove(pending.scope.ids ?? []);
            setPending(undefined);
          }}
        />
      )}
    </>
  );
}

function SelectionButtons({ queue, isStored, selection, button }: ButtonsProps): ReactNode {
  const idsWhere = (test: (state: JobStateName) => boolean): string[] =>
    [...selection.states].flatMap(([id, state]) => (test(state) ? id : []));
  const failed = idsWhere((state) => state === 'failed');
  const early = idsWhere((state) => canRunNow(state, isStored));
  const unfinished = idsWhere((state) => !isFinished(state));
  return (
    <>
      <Button variant="ghost" onClick={() => selection.remove([...selection.states.keys()])}>
        Deselect
      </Button>
      {failed.length > 0 && (
        <ActionButton<RetryResult>
          variant="primary"
          icon={RotateCw}
          path={path`/queues/${queue}/jobs/retry`}
          body={{ ids: failed }}
          success={retriedText}
          onDone={() => selection.remove(failed)}
        >
          Retry {formatCount(failed.length)} selected
        </ActionButton>
      )}
      {early.length > 0 && button('runNow', `Run ${formatCount(early.length)} selected now`, { ids: early })}
      {unfinished.length > 0 &&
        button('cancel', `Cancel ${formatCount(unfinished.length)} selected`, { ids: unfinished })}
    </>
  );
}

function FilterButtons({ queue, isStored, state, names, matching, button }: ButtonsProps): ReactNode {
  if (state === 'completed' || state === 'cancelled')
    return <CleanButton queue={queue} state={state} names={names} total={matching?.[state]} />;
  if (state === '' && Object.values(names).every((name) => name === '')) return undefined;
  const listed = (state === '' ? ['delayed', 'waiting', 'running', 'retrying'] : state.split(',')) as JobStateName[];
  const offer = (action: BulkAction, label: string, test: (state: JobStateName) => boolean): ReactNode => {
    const states = listed.filter(test);
    const isEmpty = states.every((each) => matching?.[each] === 0);
    return states.length > 0 && button(action, label, { ...names, state }, isEmpty);
  };
  return (
    <>
      {offer('runNow', 'Run all now', (each) => canRunNow(each, isStored))}
      {offer('cancel', 'Cancel all', (each) => !isFinished(each))}
      {offer('retry', 'Retry all', (each) => each === 'failed')}
      {offer('remove', 'Clean', (each) => each === 'failed')}
    </>
  );
}

type CleanButtonProps = Pick<BulkActionsProps, 'queue' | 'state' | 'names'> & { readonly total: number | undefined };

/** These jobs have no work left to lose, so the store removes them in one request. */
function CleanButton({ queue, state, names, total }: CleanButtonProps): ReactNode {
  const text = (
    <>
      <Facts
        items={[
          ['Queue', queue],
          ...NAME_FIELDS.map((field) => [NAME_LABELS[field], names[field] || undefined] as const),
          ['Matching now', total !== undefined && plural(total, 'job')],
        ]}
      />
      <p>Their results and output are removed with them. This includes jobs that are {state} before you confirm.</p>
    </>
  );
  return (
    <ActionButton<{ readonly removed: number }>
      variant="danger"
      icon={Trash2}
      disabled={total === 0}
      path={path`/queues/${queue}/clean`}
      body={{ state, ...names }}
      confirm={{ title: `Remove these ${state} jobs?`, text, label: 'Remove jobs' }}
      success={({ removed }) => `Removed ${plural(removed, 'job')}`}
    >
      Clean
    </ActionButton>
  );
}

function retriedText({ retried, skipped = [] }: RetryResult): string {
  const others =
    skipped.length === 0 ? '' : `, and skipped ${formatCount(skipped.length)} no longer in the failed state`;
  return `Retried ${plural(retried, 'job')}${others}`;
}
