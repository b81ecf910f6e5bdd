import { type ReactNode, useState } from 'react';
import type { TailEvent } from '../../../../libs/console/src/messages/api-types.js';
import type { MessageSummary } from '../../../../libs/console/src/payloads/api-types.js';
import { type Params, useStream } from '../api/index.js';
import { Eraser, Pause, Play, Radio } from '../ui/icons.js';
import { Badge, Button, EmptyState, Notice, formatCount, plural } from '../ui/index.js';
import { positionOf } from './links.js';
import { type MessageSelection, MessageTable } from './message-table.js';

const MAX_ROWS = 200;

interface Tail {
  /** Newest first. */
  readonly messages: readonly MessageSummary[];
  readonly received: number;
  readonly skipped: number;
  readonly problem?: string | undefined;
}

const EMPTY: Tail = { messages: [], received: 0, skipped: 0 };

function append(tail: Tail, { messages, skipped, problem }: TailEvent): Tail {
  // A partition that is truncated delivers its offsets again.
  const positions = new Set(messages.map(positionOf));
  const older = tail.messages.filter((message) => !positions.has(positionOf(message)));
  return {
    messages: [...messages.toReversed(), ...older].slice(0, MAX_ROWS),
    received: tail.received + messages.length,
    skipped: tail.skipped + skipped,
    problem,
  };
}

/** Shows new messages as they arrive. A pause freezes the list, and the tail goes on behind it. */
export function LiveTail({ params, ...selection }: MessageSelection & { readonly params: Params }): ReactNode {
  const [tail, setTail] = useState(EMPTY);
  const [frozen, setFrozen] = useState<Tail>();
  const [connections, setConnections] = useState(0);
  const [isSubscribed, setSubscribed] = useState(false);
  const stream = useStream<TailEvent>('/messages/tail', {
    params,
    isLive: true,
    onOpen: () => setSubscribed(false),
    onValue: (event) => {
      if (!isSubscribed) setConnections((count) => count + 1);
      setSubscribed(true);
      setTail((known) => append(known, event));
    },
  });
  const isLive = stream.state === 'open' && isSubscribed && tail.problem === undefined;
  const problem = stream.error?.message ?? tail.problem;
  const state = frozen ? 'Paused' : isLive ? 'Live' : problem === undefined ? 'Connecting' : 'Interrupted';
  const details = [
    plural(tail.received, 'message'),
    frozen && `${formatCount(tail.received - frozen.received)} since the pause`,
    tail.received > MAX_ROWS && `showing ${MAX_ROWS}`,
    tail.skipped > 0 && `${formatCount(tail.skipped)} skipped by the rate limit`,
  ];
  const clear = (): void => {
    setTail({ ...EMPTY, problem: tail.problem });
    setFrozen(frozen && EMPTY);
    setConnections(1);
  };
  const empty = (
    <EmptyState icon={Radio} title="Waiting for messages">
      New messages that match the filters appear here.
    </EmptyState>
  );
  return (
    <>
      <div className="scan-status">
        <span role="status" className="row grow">
          <Badge dot tone={state === 'Live' ? 'success' : 'warning'}>
            {state}
          </Badge>
          <span className="muted">{details.filter(Boolean).join(' · ')}</span>
        </span>
        <Button small icon={frozen ? Play : Pause} onClick={() => setFrozen(frozen ? undefined : tail)}>
          {frozen ? 'Resume' : 'Pause'}
        </Button>
        <Button small icon={Eraser} onClick={clear}>
          Clear
        </Button>
      </div>
      {problem !== undefined && <Notice tone="danger">{problem}</Notice>}
      {connections > 1 && (
        <Notice>The tail stops while this tab is hidden or disconnected. Search for the messages of that time.</Notice>
      )}
      <MessageTable messages={(frozen ?? tail).messages} empty={empty} {...selection} />
    </>
  );
}
