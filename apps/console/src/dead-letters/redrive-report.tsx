import type { ReactNode } from 'react';
import type {
  LetterResult,
  RedriveOutcome,
  RedriveResult,
} from '../../../../libs/console/src/dead-letters/api-types.js';
import {
  Badge,
  Button,
  type Column,
  DataTable,
  Dialog,
  Facts,
  Notice,
  type Tone,
  formatCount,
  plural,
} from '../ui/index.js';

/** Those that need attention come first. */
const OUTCOMES: Readonly<Record<RedriveOutcome, { readonly label: string; readonly tone: Tone }>> = {
  invalid: { label: 'Invalid', tone: 'danger' },
  blocked: { label: 'Blocked', tone: 'warning' },
  expired: { label: 'Expired', tone: 'warning' },
  superseded: { label: 'Superseded', tone: 'warning' },
  quarantined: { label: 'Quarantined', tone: 'warning' },
  resolved: { label: 'Already resolved', tone: 'neutral' },
  redriven: { label: 'Redriven', tone: 'success' },
};
const ORDER = Object.keys(OUTCOMES) as RedriveOutcome[];

const COLUMNS: readonly Column<LetterResult>[] = [
  { id: 'offset', header: 'Offset', width: 70, cell: ({ offset }) => formatCount(offset) },
  {
    id: 'id',
    header: 'Id',
    truncate: true,
    width: '28%',
    cell: ({ id }) => (
      <span className="mono" title={id}>
        {id ?? '–'}
      </span>
    ),
  },
  {
    id: 'outcome',
    header: 'Outcome',
    cell: ({ outcome }) => (
      <Badge dot tone={OUTCOMES[outcome].tone}>
        {OUTCOMES[outcome].label}
      </Badge>
    ),
  },
  { id: 'reason', header: 'Reason', cell: ({ reason }) => <span className="wrap">{reason ?? '–'}</span> },
];

interface RedriveReportProps {
  readonly result: RedriveResult;
  readonly onClose: () => void;
}

export function redriveSummary({ redriven, skipped }: RedriveResult): string {
  return `Redrove ${plural(redriven, 'dead letter')}${skipped === 0 ? '' : ` and left ${formatCount(skipped)} open`}`;
}

/** What a redrive did with each dead letter. */
export function RedriveReport({ result, onClose }: RedriveReportProps): ReactNode {
  const { skipped, outcomes, letters } = result;
  const unlisted = Object.values(outcomes).reduce((rest, count) => rest + count, -letters.length);
  return (
    <Dialog
      wide
      title="Result of the redrive"
      onClose={onClose}
      footer={
        <Button data-autofocus onClick={onClose}>
          Done
        </Button>
      }
    >
      <Notice tone={skipped === 0 ? 'success' : 'warning'} title={redriveSummary(result)}>
        <Facts
          items={ORDER.map((outcome) => [
            OUTCOMES[outcome].label,
            outcome in outcomes && formatCount(outcomes[outcome]),
          ])}
        />
      </Notice>
      <DataTable
        label="Outcomes"
        rows={ORDER.flatMap((outcome) => letters.filter((letter) => letter.outcome === outcome))}
        columns={COLUMNS}
        rowKey={({ offset }) => String(offset)}
        pageSize={8}
        empty={<p>These dead letters were redriven or discarded after the dry run.</p>}
      />
      {unlisted > 0 && <p className="muted small">Not listed: {plural(unlisted, 'further dead letter')}.</p>}
    </Dialog>
  );
}
