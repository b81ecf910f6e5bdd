import { type ReactNode, useState } from 'react';
import type {
  DeadLetterScan,
  DeadLetterSelection,
  DiscardResult,
  RedriveResult,
} from '../../../../libs/console/src/dead-letters/api-types.js';
import { useAction } from '../api/index.js';
import { Breakdown, Checkbox, ConfirmDialog, Facts, Notice, formatCount, plural, toast } from '../ui/index.js';
import { useMounted } from '../ui/use-mounted.js';
import { RedriveReport, redriveSummary } from './redrive-report.js';
import { ScanProgress } from './scan-progress.js';
import { useScan } from './use-scan.js';

const ERRORS_SHOWN = 8;

export type Resolution = 'redrive' | 'discard';

interface ResolveDialogProps {
  readonly kind: Resolution;
  readonly selection: DeadLetterSelection;
  /** Called when the action's request has ended, even if it has failed or the dialog was closed before. */
  readonly onSettled: () => void;
  readonly onDone: () => void;
  readonly onClose: () => void;
}

/** Does a dry run for the selection, and then acts on exactly the dead letters that it counted. */
export function ResolveDialog({ kind, selection, onSettled, onDone, onClose }: ResolveDialogProps): ReactNode {
  const scan = useScan({ ...selection });
  const isOpen = useMounted();
  const [force, setForce] = useState(false);
  const [includeStale, setIncludeStale] = useState(false);
  const action = useAction<object, RedriveResult | DiscardResult>(`/dead-letters/${kind}`, { inlineError: true });
  const preview = scan.isComplete ? scan.data : undefined;
  const redrivable = (preview?.redrivable ?? 0) + (force || includeStale ? (preview?.overLimit ?? 0) : 0);
  const count = kind === 'discard' ? (preview?.open ?? 0) : redrivable;
  const verb = kind === 'discard' ? 'Discard' : 'Redrive';
  const confirm = async (): Promise<void> => {
    const result = preview && (await action.run({ ...preview.selection, force, includeStale, confirm: true }));
    onSettled();
    if (result === undefined) return;
    if ('discarded' in result) {
      toast(`Discarded ${plural(result.discarded, 'dead letter')}`);
      if (isOpen.current) onDone();
    } else if (!isOpen.current) toast(redriveSummary(result), result.skipped === 0 ? 'success' : 'danger');
  };
  if (action.data !== undefined && 'redriven' in action.data)
    return <RedriveReport result={action.data} onClose={onDone} />;
  return (
    <ConfirmDialog
      title={`${verb} dead letters?`}
      confirmLabel={preview ? `${verb} ${plural(count, 'dead letter')}` : verb}
      variant={kind === 'discard' ? 'danger' : 'primary'}
      disabled={count === 0}
      busy={action.isPending}
      error={action.error}
      onConfirm={() => void confirm()}
      onClose={onClose}
    >
      <p>
        {kind === 'discard'
          ? 'A discarded dead letter can never be redriven, and its failed job is removed. Its payload, headers and error text are hidden immediately.'
          : 'Only the group that failed receives each message again. One that cannot run stays open.'}{' '}
        Dead letters that arrive after this dry run are not affected.
      </p>
      <ScanProgress scan={scan} />
      {action.isPending && <Notice>If you close this dialog, the {kind} continues and reports its result.</Notice>}
      {preview && <DryRun kind={kind} preview={preview} count={count} />}
      {kind === 'redrive' && preview !== undefined && preview.overLimit > 0 && (
        <Checkbox
          label={`Include ${formatCount(preview.overLimit)} that failed again after ${preview.maxRedrives} redrives`}
          value={force || includeStale}
          onChange={setForce}
        />
      )}
      {kind === 'redrive' && (
        <Checkbox
          label="Also run messages that have expired, or whose job id has a newer dead letter"
          value={includeStale}
          onChange={setIncludeStale}
        />
      )}
    </ConfirmDialog>
  );
}

interface DryRunProps {
  readonly kind: Resolution;
  readonly preview: DeadLetterScan;
  readonly count: number;
}

function DryRun({ kind, preview, count }: DryRunProps): ReactNode {
  const { selection, errors, open, truncated, destinations } = preview;
  if (open === 0) return <Notice title="Nothing to do">These dead letters were already redriven or discarded.</Notice>;
  const selected = errors.filter(({ id }) => selection.error === undefined || id === selection.error);
  const shares = selected.slice(0, ERRORS_SHOWN).map((error) => ({ name: error.pattern, count: error.count }));
  return (
    <Notice title={`Dry run: ${plural(count, 'dead letter')} selected`}>
      <Facts
        items={[
          ['Group', selection.group],
          ['Error', <Breakdown key="errors" shares={shares} total={open} />],
          ['Tenant', selection.tenant],
          ['Containing', selection.q],
          ['Origin', kind === 'redrive' && destinations.join(', ')],
          [
            'Skipped',
            kind === 'redrive' && truncated > 0 && `${formatCount(truncated)} too large to be stored in full`,
          ],
        ]}
      />
    </Notice>
  );
}
