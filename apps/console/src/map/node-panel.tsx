import type { ReactNode } from 'react';
import type { ContractNode, MapNode } from '../../../../libs/console/src/map/api-types.js';
import { path, withParams } from '../api/index.js';
import { X } from '../ui/icons.js';
import { Button, ButtonLink, Card, Notice } from '../ui/index.js';
import { EdgeFigures } from './edge-view.js';
import { captionOf } from './node-view.js';
import { ServicePanel } from './service-panel.js';
import type { MapGraph } from './subgraph.js';

const UNREAD_TEXTS = {
  topic:
    'This topic has no consumer group and no announced subscriber. Reads without a group, such as history(), are not visible.',
  queue: 'Jobs wait in this queue until a worker starts.',
  call: 'Requests to this call fail until a responder starts.',
} as const;

interface PanelProps {
  readonly graph: MapGraph;
  readonly node: MapNode;
  readonly onSelect: (id: string | undefined) => void;
}

/** The details of the selected node. */
export function NodePanel(props: PanelProps): ReactNode {
  const { node, onSelect } = props;
  const close = (
    <Button variant="ghost" small icon={X} aria-label="Close the details" onClick={() => onSelect(undefined)} />
  );
  const isContract = 'isUnread' in node;
  return (
    <Card className="map-panel" title={node.name} description={captionOf(node).text} actions={close}>
      {node.kind === 'service' && <ServicePanel name={node.name} />}
      {node.kind === 'group' && (
        <p className="muted">
          No announced handler belongs to this group. It may be another Kafka client, or a service that has stopped.
        </p>
      )}
      {isContract && node.isUnread && (
        <Notice tone={node.kind === 'topic' ? 'info' : 'warning'}>{UNREAD_TEXTS[node.kind]}</Notice>
      )}
      <Connections {...props} title={isContract ? 'Senders' : 'Reads'} end="source" />
      <Connections {...props} title={isContract ? 'Readers' : 'Sends to'} end="target" />
      {isContract && <ContractLinks node={node} />}
    </Card>
  );
}

function Connections({
  graph,
  node,
  onSelect,
  title,
  end,
}: PanelProps & { readonly title: string; readonly end: 'source' | 'target' }): ReactNode {
  const edges = graph.edges.filter((edge) => edge[end === 'source' ? 'target' : 'source'] === node.id);
  if (edges.length === 0) return null;
  return (
    <section aria-label={title}>
      <h3>{title}</h3>
      {edges.map((edge) => (
        <button key={edge.id} type="button" className="map-item map-connection" onClick={() => onSelect(edge[end])}>
          <span className="grow truncate">{graph.nodes.find(({ id }) => id === edge[end])?.name}</span>
          <EdgeFigures edge={edge} />
        </button>
      ))}
    </section>
  );
}

function ContractLinks({ node: { kind, name } }: { readonly node: ContractNode }): ReactNode {
  return (
    <div className="row">
      {kind !== 'topic' && (
        <ButtonLink href={kind === 'queue' ? path`/queues/${name}` : path`/calls/${name}`}>Open the {kind}</ButtonLink>
      )}
      <ButtonLink href={withParams('/messages', { channel: name })}>Browse messages</ButtonLink>
    </div>
  );
}
