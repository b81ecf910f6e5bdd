import { type ReactNode, useState } from 'react';
import type { FlowEvent, FlowNode } from '../../../../libs/console/src/flow/api-types.js';
import { useStream, withParams } from '../api/index.js';
import { MessageDrawer } from '../messages/message-details.js';
import { UnreadNotice } from '../messages/unread-notice.js';
import { LoaderCircle, RotateCw, SearchX, Square } from '../ui/icons.js';
import {
  Button,
  ButtonLink,
  Card,
  EmptyState,
  ErrorState,
  Loading,
  Notice,
  Page,
  Stat,
  Stats,
  Tabs,
  Time,
  formatCount,
  formatDateTime,
  formatDuration,
  plural,
  useFilters,
  usePathParams,
} from '../ui/index.js';
import { FlowTimeline } from './flow-timeline.js';
import { FlowTree } from './flow-tree.js';
import './flow.css';
import { openDeadLetters, spanOf } from './steps.js';

const PARENTS = [{ label: 'Messages', href: '/messages' }];
const VIEWS = [
  { id: 'tree', label: 'Tree' },
  { id: 'timeline', label: 'Timeline' },
] as const;
const PHASES = {
  locating: 'Looking for the first message',
  messages: 'Looking for effects',
  attempts: 'Reading the journal',
  done: 'Finishing',
} as const;

export function FlowPage(): ReactNode {
  const { id } = usePathParams<'id'>();
  const [{ channel, at, view, open }, setUrl] = useFilters({ channel: '', at: '', view: 'tree', open: '' });
  const [flow, setFlow] = useState<FlowEvent>();
  const stream = useStream<FlowEvent>('/flow', {
    params: { id, channel, at },
    // During a refresh, the previous flow stays until the new one has caught up.
    onValue: (next) =>
      setFlow((shown) =>
        next.phase !== 'done' && shown && shown.nodes.length >= next.nodes.length
          ? { ...next, nodes: shown.nodes }
          : next,
      ),
  });
  const isRunning = stream.state === 'connecting' || stream.state === 'open';
  const nodes = flow?.nodes ?? [];
  const props = {
    nodes,
    span: spanOf(nodes.flatMap(({ steps }) => steps)),
    onOpen: (position: string): void => setUrl({ open: position }),
  };
  const actions = (
    <>
      {isRunning && (
        <span className="muted small" role="status">
          <LoaderCircle className="spin" /> {PHASES[flow?.phase ?? 'locating']} · scanned{' '}
          {formatCount(flow?.scanned ?? 0)}
        </span>
      )}
      <Button icon={isRunning ? Square : RotateCw} onClick={isRunning ? stream.cancel : stream.restart}>
        {isRunning ? 'Cancel' : 'Refresh'}
      </Button>
    </>
  );
  return (
    <Page title="Message flow" parents={PARENTS} description={<code className="wrap">{id}</code>} actions={actions}>
      {stream.state === 'cancelled' && (
        <Notice tone="warning">The scan was cancelled, so this flow may be incomplete.</Notice>
      )}
      {nodes.length === 0 ? (
        <Card flush>{isRunning ? <Loading /> : <NoFlow error={stream.error} onRetry={stream.restart} />}</Card>
      ) : (
        <>
          {stream.error && (
            <Notice tone="danger" title="This flow may be incomplete">
              {stream.error.message}
            </Notice>
          )}
          <Summary nodes={nodes} />
          <Card flush>
            <Tabs label="View" tabs={VIEWS} value={view} onChange={(next) => setUrl({ view: next })} />
            {view === 'timeline' ? <FlowTimeline {...props} /> : <FlowTree {...props} currentId={id} />}
          </Card>
          <Gaps flow={flow!} />
        </>
      )}
      {open !== '' && (
        <MessageDrawer key={open} position={open} hasFlowLink={false} onClose={() => setUrl({ open: '' })} />
      )}
    </Page>
  );
}

function NoFlow({ error, onRetry }: { readonly error: Error | null; readonly onRetry: () => void }): ReactNode {
  if (error !== null && Reflect.get(error, 'status') !== 404) return <ErrorState error={error} onRetry={onRetry} />;
  return (
    <EmptyState
      icon={SearchX}
      title="Message not found"
      action={<ButtonLink href="/messages">Search messages</ButtonLink>}
    >
      {error?.message}
    </EmptyState>
  );
}

function Summary({ nodes }: { readonly nodes: readonly FlowNode[] }): ReactNode {
  const steps = nodes.flatMap((node) => node.steps);
  const { startMs, endMs } = spanOf(steps);
  const services = new Set(
    [...nodes.map(({ source }) => source), ...steps.map(({ service }) => service)].filter(Boolean),
  );
  const attempts = steps.filter(({ type }) => type === 'attempt');
  const failed = attempts.filter(({ outcome }) => outcome !== 'succeeded').length;
  const letters = nodes.flatMap((node) =>
    openDeadLetters(node).map((letter) => ({ ...letter, channel: node.channel })),
  );
  return (
    <>
      {letters.slice(0, 3).map(({ channel, group, error }, index) => (
        <Notice
          key={index}
          tone="danger"
          title={`A message of ${channel} is dead-lettered`}
          action={
            <ButtonLink small href={withParams('/dead-letters', { group })}>
              Open dead letters
            </ButtonLink>
          }
        >
          {error?.message}
        </Notice>
      ))}
      <Stats>
        <Stat label="Started" value={<Time ms={startMs} />} hint={formatDateTime(startMs)} />
        <Stat
          label="Duration"
          value={formatDuration(endMs - startMs)}
          hint={endMs > Date.now() ? 'Until its delayed job is due' : 'From the first step to the last'}
        />
        <Stat
          label="Messages"
          value={formatCount(nodes.length)}
          hint={services.size > 0 && `Across ${plural(services.size, 'service')}`}
        />
        <Stat
          label="Attempts"
          value={formatCount(attempts.length || undefined)}
          tone={failed > 0 ? 'warning' : undefined}
          hint={attempts.length === 0 ? 'None recorded' : `${formatCount(failed)} without success`}
        />
      </Stats>
    </>
  );
}

function Gaps({ flow: { gaps, unread } }: { readonly flow: FlowEvent }): ReactNode {
  return (
    <>
      <UnreadNotice unread={unread} />
      {gaps.length > 0 && (
        <Notice title="This flow may be incomplete">
          {gaps.map((gap) => (
            <div key={gap}>{gap}</div>
          ))}
        </Notice>
      )}
    </>
  );
}
