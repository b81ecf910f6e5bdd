import type { ReactNode } from 'react';
import { Link } from 'wouter';
import type { FlowNode, FlowStep } from '../../../../libs/console/src/flow/api-types.js';
import { path } from '../api/index.js';
import { positionOf } from '../messages/links.js';
import { KINDS, KindBadge } from '../messages/message-kind.js';
import { bytesText } from '../messages/payload.js';
import { Badge, type Tone, formatDuration } from '../ui/index.js';
import { type TimeSpan, errorLine, spanOf, styleOf } from './steps.js';

const TICKS = [0, 0.25, 0.5, 0.75, 1];
/** Deeper effects are not indented further, so that their names stay visible. */
const MAX_INDENT = 8;

export interface FlowViewProps {
  readonly nodes: readonly FlowNode[];
  /** The time that the whole flow covers. */
  readonly span: TimeSpan;
  readonly onOpen: (position: string) => void;
}

/** Each message under its cause, with its steps on a shared time axis. */
export function FlowTree({
  nodes,
  span,
  onOpen,
  currentId,
}: FlowViewProps & { readonly currentId: string }): ReactNode {
  return (
    <div className="flow">
      <div className="flow-row flow-axis" aria-hidden>
        <span>Message</span>
        <div className="flow-ticks">
          {TICKS.map((tick) => (
            <span key={tick} style={{ left: `${tick * 100}%` }}>
              {formatDuration(tick * Math.max(1, span.endMs - span.startMs))}
            </span>
          ))}
        </div>
        <span className="flow-figure">Duration</span>
      </div>
      <ol aria-label="Causes and effects">
        {nodes.map((node) => (
          <li key={node.id} aria-level={node.depth + 1} aria-current={node.id === currentId || undefined}>
            <MessageRow node={node} span={span} onOpen={onOpen} />
            {node.steps.map((step, index) => (
              <StepRow key={index} node={node} step={step} span={span} onOpen={onOpen} />
            ))}
          </li>
        ))}
      </ol>
    </div>
  );
}

interface RowProps extends Omit<FlowViewProps, 'nodes'> {
  readonly node: FlowNode;
}

function MessageRow({ node, span, onOpen }: RowProps): ReactNode {
  const { kind, channel, message, job, steps } = node;
  const own = steps.length > 0 ? spanOf(steps) : { startMs: message.timestampMs, endMs: message.timestampMs };
  return (
    <div className="flow-row flow-message">
      <div className="flow-label">
        <Indent depth={node.depth} hasBranch />
        <KindBadge kind={kind} />
        <button
          type="button"
          className="flow-link truncate"
          title={channel}
          onClick={() => onOpen(positionOf(message))}
        >
          {channel}
        </button>
        {message.key && <code className="muted truncate flow-detail">{bytesText(message.key)}</code>}
        {job && (
          <Link className="small nowrap" href={path`/queues/${job.queue}/jobs/${job.id}`}>
            Open job
          </Link>
        )}
        {node.isCauseMissing && <Badge tone="warning">Cause not found</Badge>}
      </div>
      <Bar span={span} own={own} tone={KINDS[kind].tone} className="flow-total" />
      <span className="flow-figure">{own.endMs > own.startMs && formatDuration(own.endMs - own.startMs)}</span>
    </div>
  );
}

function StepRow({ node, step, span, onOpen }: RowProps & { readonly step: FlowStep }): ReactNode {
  const { label, detail, tone, icon: Icon } = styleOf(step, node);
  const { message, error, durationMs } = step;
  return (
    <div className="flow-row">
      <div className="flow-label">
        <Indent depth={node.depth + 1} />
        <div className="flow-step">
          <div className="flow-label" title={step.handler}>
            <Icon className={`toned tone-${tone}`} />
            {message === undefined ? (
              <span className="nowrap">{label}</span>
            ) : (
              <button type="button" className="flow-link nowrap" onClick={() => onOpen(positionOf(message))}>
                {label}
              </button>
            )}
            <span className="muted truncate flow-detail">{detail}</span>
          </div>
          {error && (
            <div className="flow-error small muted" title={error.message}>
              {errorLine(error)}
            </div>
          )}
        </div>
      </div>
      <Bar
        span={span}
        own={spanOf([step])}
        tone={tone}
        className={durationMs === undefined ? 'flow-point' : `flow-${step.type}`}
      />
      <span className="flow-figure muted">{durationMs !== undefined && formatDuration(durationMs)}</span>
    </div>
  );
}

function Indent({ depth, hasBranch = false }: { readonly depth: number; readonly hasBranch?: boolean }): ReactNode {
  if (depth === 0) return null;
  return (
    <span className={hasBranch ? 'flow-indent flow-branch' : 'flow-indent'}>
      {Array.from({ length: Math.min(depth, MAX_INDENT) }, (_, level) => (
        <span key={level} />
      ))}
    </span>
  );
}

interface BarProps {
  readonly span: TimeSpan;
  readonly own: TimeSpan;
  readonly tone: Tone;
  readonly className: string;
}

function Bar({ span, own, tone, className }: BarProps): ReactNode {
  const percent = (ms: number): string => `${(100 * Math.max(0, ms)) / Math.max(1, span.endMs - span.startMs)}%`;
  const afterMs = own.startMs - span.startMs;
  return (
    <div className="flow-track" title={`${formatDuration(afterMs)} after the start`}>
      <span
        className={`${className} tone-${tone}`}
        style={{ left: percent(afterMs), width: percent(own.endMs - own.startMs) }}
      />
    </div>
  );
}
