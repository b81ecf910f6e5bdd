import type { ReactNode } from 'react';
import type { FlowNode, FlowStep } from '../../../../libs/console/src/flow/api-types.js';
import { positionOf } from '../messages/links.js';
import { Timestamp } from '../messages/message-table.js';
import { type Column, DataTable, formatDuration, Masked } from '../ui/index.js';
import type { FlowViewProps } from './flow-tree.js';
import { errorLine, styleOf } from './steps.js';

interface Row {
  readonly key: string;
  readonly node: FlowNode;
  readonly step: FlowStep;
  readonly afterMs: number;
}

const COLUMNS: readonly Column<Row>[] = [
  { id: 'time', header: 'Time', width: 1, cell: ({ step }) => <Timestamp ms={step.atMs} /> },
  { id: 'after', header: 'After', numeric: true, width: 1, cell: ({ afterMs }) => `+${formatDuration(afterMs)}` },
  { id: 'channel', header: 'Message', truncate: true, width: '20%', cell: ({ node }) => node.channel },
  { id: 'step', header: 'Step', width: 1, cell: (row) => <StepName {...row} key={row.key} /> },
  {
    id: 'details',
    header: 'Details',
    truncate: true,
    width: '80%',
    cell: ({ step: { error, message, handler } }) => (
      <code className="muted">{error ? errorLine(error) : message ? <Masked json={message.preview} /> : handler}</code>
    ),
  },
  {
    id: 'duration',
    header: 'Duration',
    numeric: true,
    cell: ({ step }) => step.durationMs !== undefined && formatDuration(step.durationMs),
  },
];

function StepName({ step, node }: Row): ReactNode {
  const { label, detail, tone, icon: Icon } = styleOf(step, node);
  return (
    <span className="nowrap">
      <Icon className={`toned tone-${tone}`} /> {label} <span className="muted">{detail}</span>
    </span>
  );
}

/** Every step of a flow in order of time. */
export function FlowTimeline({ nodes, span, onOpen }: FlowViewProps): ReactNode {
  const rows = nodes
    .flatMap((node) =>
      node.steps.map((step, index) => ({ key: `${index} ${node.id}`, node, step, afterMs: step.atMs - span.startMs })),
    )
    .toSorted((left, right) => left.afterMs - right.afterMs);
  return (
    <DataTable
      label="Timeline"
      rows={rows}
      columns={COLUMNS}
      rowKey={({ key }) => key}
      onRowClick={({ node, step }) => onOpen(positionOf(step.message ?? node.message))}
      pageSize={200}
    />
  );
}
