import type { ReactNode } from 'react';
import type {
  DeadLetterRow,
  DeadLetterStatus,
  ErrorGroup,
} from '../../../../libs/console/src/dead-letters/api-types.js';
import { bytesText } from '../messages/payload.js';
import { Badge, type Column, Time, type Tone, formatCount, Masked } from '../ui/index.js';

const STATUSES: Readonly<Record<DeadLetterStatus, readonly [label: string, tone: Tone]>> = {
  open: ['Open', 'danger'],
  redriven: ['Redriven', 'success'],
  discarded: ['Discarded', 'neutral'],
};

export function LetterStatus({ status }: { readonly status: DeadLetterStatus }): ReactNode {
  const [label, tone] = STATUSES[status];
  return (
    <Badge dot tone={tone}>
      {label}
    </Badge>
  );
}

export const ERROR_COLUMNS: readonly Column<ErrorGroup>[] = [
  {
    id: 'error',
    header: 'Error',
    truncate: true,
    width: '55%',
    cell: ({ name, pattern }) => (
      <span title={pattern}>
        <strong>{name}</strong> {pattern}
      </span>
    ),
  },
  {
    id: 'code',
    header: 'Code',
    width: 170,
    truncate: true,
    cell: ({ code }) => <span className="mono muted">{code}</span>,
  },
  {
    id: 'count',
    header: 'Count',
    numeric: true,
    width: 90,
    value: ({ count }) => count,
    cell: ({ count }) => formatCount(count),
  },
  {
    id: 'first',
    header: 'First seen',
    numeric: true,
    width: 120,
    value: (row) => row.firstAtMs,
    cell: (row) => <Time ms={row.firstAtMs} />,
  },
  {
    id: 'last',
    header: 'Last seen',
    numeric: true,
    width: 120,
    value: (row) => row.lastAtMs,
    cell: (row) => <Time ms={row.lastAtMs} />,
  },
];

export const TENANT_COLUMN: Column<DeadLetterRow> = {
  id: 'tenant',
  header: 'Tenant',
  truncate: true,
  width: '14%',
  value: ({ tenant }) => tenant,
};

export const LETTER_COLUMNS: readonly Column<DeadLetterRow>[] = [
  {
    id: 'time',
    header: 'Failed',
    width: 110,
    value: ({ message }) => message.offset,
    cell: ({ message }) => <Time ms={message.timestampMs} />,
  },
  { id: 'status', header: 'Status', width: 110, cell: ({ status }) => <LetterStatus status={status} /> },
  {
    id: 'key',
    header: 'Key',
    truncate: true,
    width: '18%',
    cell: ({ message: { key } }) => (key === null ? '–' : bytesText(key)),
  },
  { id: 'error', header: 'Error', truncate: true, cell: ({ error }) => error },
  {
    id: 'payload',
    header: 'Payload',
    truncate: true,
    cell: ({ message }) => (
      <span className="mono muted">
        <Masked json={message.preview} />
      </span>
    ),
  },
  { id: 'attempts', header: 'Attempts', numeric: true, width: 90, value: ({ attempts }) => attempts },
  { id: 'redrives', header: 'Redrives', numeric: true, width: 90, value: ({ redrives }) => redrives },
];
