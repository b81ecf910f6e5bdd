import { Handle, type Node, type NodeProps, Position } from '@xyflow/react';
import type { ReactNode } from 'react';
import type { MapNode } from '../../../../libs/console/src/map/api-types.js';
import { ArrowLeftRight, Box, ListOrdered, Radio, Users } from '../ui/icons.js';
import { type Tone, formatRate, plural } from '../ui/index.js';
import { STATUS_TONES, UNREAD_LABELS } from './tones.js';

export type FlowNode = Node<{ readonly node: MapNode; readonly isSelected: boolean; readonly isDimmed: boolean }>;

const KINDS = {
  service: { Icon: Box, tone: 'accent' },
  group: { Icon: Users, tone: 'neutral' },
  topic: { Icon: Radio, tone: 'info' },
  queue: { Icon: ListOrdered, tone: 'success' },
  call: { Icon: ArrowLeftRight, tone: 'neutral' },
} as const;

/** The second line of a node. It has a tone if the node needs attention. */
export function captionOf(node: MapNode): { readonly text: string; readonly tone?: Tone } {
  if (node.kind === 'service') {
    return node.status === 'up' && node.instances !== undefined
      ? { text: plural(node.instances, 'instance') }
      : { text: node.status, tone: STATUS_TONES[node.status] };
  }
  if (node.kind === 'group')
    return { text: node.members === undefined ? 'group' : `group · ${plural(node.members, 'member')}` };
  if (node.isUnread) {
    const text = `${node.kind} · ${UNREAD_LABELS[node.kind]}`;
    // Jobs and requests need a handler, but events need no subscriber.
    return node.kind === 'topic' ? { text } : { text, tone: 'danger' };
  }
  return { text: `${node.kind} · ${formatRate(node.perSecond)}` };
}

/** The click bubbles up to the flow, which selects the node. */
export function NodeView({ data: { node, isSelected, isDimmed } }: NodeProps<FlowNode>): ReactNode {
  const { Icon, tone } = KINDS[node.kind];
  const caption = captionOf(node);
  const attention = caption.tone ? ` flagged tone-${caption.tone}` : '';
  return (
    <>
      <Handle type="target" position={Position.Left} isConnectable={false} />
      <button
        type="button"
        className={`map-node kind-${node.kind}${attention}${isDimmed ? ' dimmed' : ''}`}
        aria-pressed={isSelected}
        title={node.name}
      >
        <span className={`map-node-icon tone-${tone}`}>
          <Icon />
        </span>
        <span className="grow">
          <strong className="truncate">{node.name}</strong>
          <span className={`truncate small ${caption.tone ? 'toned' : 'muted'}`}>{caption.text}</span>
        </span>
      </button>
      <Handle type="source" position={Position.Right} isConnectable={false} />
    </>
  );
}
