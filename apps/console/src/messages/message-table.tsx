import type { ReactNode } from 'react';
import { Link } from 'wouter';
import type { MessageSummary } from '../../../../libs/console/src/payloads/api-types.js';
import { Workflow } from '../ui/icons.js';
import { type Column, DataTable, formatBytes, formatDateTime, formatTime, Masked } from '../ui/index.js';
import { flowHref, positionOf } from './links.js';
import { KindBadge } from './message-kind.js';
import { bytesText } from './payload.js';

const PAGE_SIZE = 500;

const COLUMNS: readonly Column<MessageSummary>[] = [
  { id: 'time', header: 'Time', width: 1, cell: ({ timestampMs }) => <Timestamp ms={timestampMs} /> },
  { id: 'kind', header: 'Kind', width: 1, cell: ({ kind }) => <KindBadge kind={kind} /> },
  {
    id: 'channel',
    header: 'Channel',
    truncate: true,
    width: '19%',
    cell: ({ channel, eventKind }) => (
      <span title={eventKind === undefined ? channel : `${channel} · ${eventKind}`}>
        {channel}
        {eventKind !== undefined && <span className="muted"> · {eventKind}</span>}
      </span>
    ),
  },
  {
    id: 'key',
    header: 'Key',
    truncate: true,
    width: '18%',
    cell: ({ key }) => (key === null ? <span className="muted">–</span> : <code>{bytesText(key)}</code>),
  },
  {
    id: 'payload',
    header: 'Payload',
    truncate: true,
    width: '36%',
    cell: ({ preview }) => (
      <code className="muted">
        <Masked json={preview} />
      </code>
    ),
  },
  { id: 'size', header: 'Size', numeric: true, cell: ({ bytes }) => formatBytes(bytes) },
  {
    id: 'flow',
    header: <span className="visually-hidden">Flow</span>,
    cell: (message) => (
      <Link className="nowrap" href={flowHref(message)}>
        <Workflow /> Flow
      </Link>
    ),
  },
];

/** Local time, with the date unless it is today. */
export function Timestamp({ ms }: { readonly ms: number }): ReactNode {
  const date = formatDateTime(ms).slice(0, 10);
  return (
    <time className="nowrap mono" title={formatDateTime(ms)}>
      {date !== formatDateTime(Date.now()).slice(0, 10) && <span className="muted">{date} </span>}
      {formatTime(ms)}
    </time>
  );
}

export interface MessageSelection {
  /** The position of the message that is open. */
  readonly selected: string;
  readonly onSelect: (position: string) => void;
}

interface MessageTableProps extends MessageSelection {
  readonly messages: readonly MessageSummary[];
  readonly empty: ReactNode;
}

export function MessageTable({ messages, empty, selected, onSelect }: MessageTableProps): ReactNode {
  return (
    <div className="message-table">
      <DataTable
        label="Messages"
        rows={messages}
        columns={COLUMNS}
        rowKey={positionOf}
        onRowClick={(message) => onSelect(positionOf(message))}
        selectedKey={selected}
        pageSize={PAGE_SIZE}
        empty={empty}
      />
    </div>
  );
}
