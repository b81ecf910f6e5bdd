import { type ReactNode, useState } from 'react';
import type { SearchEvent } from '../../../../libs/console/src/messages/api-types.js';
import type { MessageSummary } from '../../../../libs/console/src/payloads/api-types.js';
import { type Params, type Stream, useStream } from '../api/index.js';
import { ChevronsDown, RotateCw, SearchX, Square } from '../ui/icons.js';
import {
  Button,
  EmptyState,
  ErrorState,
  Loading,
  Notice,
  Progress,
  formatCount,
  formatDateTime,
  plural,
} from '../ui/index.js';
import { positionOf } from './links.js';
import { type MessageSelection, MessageTable } from './message-table.js';
import { UnreadNotice } from './unread-notice.js';

const STOP_TEXTS = {
  complete: 'search complete',
  incomplete: 'not everything could be read',
  results: 'older messages remain',
  messages: 'stopped at the message limit',
  bytes: 'stopped at the size limit',
  time: 'stopped at the time limit',
} as const;

interface Found {
  readonly messages: readonly MessageSummary[];
  /** The number of messages that the search had to read when it started. */
  readonly total?: number;
  readonly last?: SearchEvent;
}

/** A delayed job is copied from tier to tier of its delay log. One row stands for all those copies. */
function merge(known: readonly MessageSummary[], matches: readonly MessageSummary[]): readonly MessageSummary[] {
  if (matches.length === 0) return known;
  const identity = (message: MessageSummary): string =>
    message.kind === 'delayed' && message.id !== undefined ? `delayed ${message.id}` : positionOf(message);
  const unique = new Map([...known, ...matches].map((message) => [identity(message), message]));
  return [...unique.values()].toSorted((left, right) => right.timestampMs - left.timestampMs);
}

interface ResultsProps extends MessageSelection {
  /** The filters. They must not change while the component is mounted. */
  readonly params: Params;
  readonly hasFilter: boolean;
  readonly onRestart: () => void;
}

/** Runs one search, and continues it on request. */
export function SearchResults({ params, hasFilter, onRestart, ...selection }: ResultsProps): ReactNode {
  const [cursor, setCursor] = useState<string>();
  const [found, setFound] = useState<Found>({ messages: [] });
  const stream = useStream<SearchEvent>('/messages/search', {
    params: { ...params, cursor },
    onValue: (last) =>
      setFound(({ messages, total = last.remaining }) => ({ messages: merge(messages, last.matches), total, last })),
  });
  const { messages, last } = found;
  const isRunning = stream.state === 'connecting' || stream.state === 'open';
  if (stream.error !== null && last === undefined) {
    return <ErrorState title="The search failed" error={stream.error} onRetry={onRestart} />;
  }
  const resume = (): void => {
    setCursor(last?.cursor);
    stream.restart();
  };
  const more = !isRunning && last?.cursor !== undefined && (
    <Button icon={ChevronsDown} onClick={resume}>
      {last.stop === 'results' ? 'Load older messages' : 'Continue search'}
    </Button>
  );
  const isComplete = last !== undefined && last.cursor === undefined && !last.unreadCount;
  const empty = isRunning ? <Loading /> : <NoMatches isComplete={isComplete} hasFilter={hasFilter} />;
  return (
    <>
      <SearchStatus found={found} stream={stream} isRunning={isRunning} onRestart={onRestart} />
      {stream.error !== null && <Notice tone="danger">{stream.error.message}</Notice>}
      <UnreadNotice unread={last?.unread ?? []} count={last?.unreadCount} />
      <MessageTable messages={messages} empty={empty} {...selection} />
      {more && <div className="scan-more">{more}</div>}
    </>
  );
}

interface StatusProps {
  readonly found: Found;
  readonly stream: Stream;
  readonly isRunning: boolean;
  readonly onRestart: () => void;
}

function SearchStatus({ found: { messages, total = 0, last }, stream, isRunning, onRestart }: StatusProps): ReactNode {
  const scanned = total - (last?.remaining ?? 0);
  const stop = last?.stop === 'complete' && last.unreadCount ? 'incomplete' : last?.stop;
  const outcome = stream.state === 'cancelled' ? 'cancelled' : stop && STOP_TEXTS[stop];
  const details = [
    last && `scanned ${formatCount(scanned)} of ${plural(total, 'message')}`,
    last?.reachedMs !== undefined && `back to ${formatDateTime(last.reachedMs)}`,
    isRunning ? 'searching…' : outcome,
  ];
  return (
    <div className="scan-status">
      <span role="status" className="grow">
        <strong>{plural(messages.length, 'match', 'matches')}</strong>
        <span className="muted">{details.map((detail) => (detail ? ` · ${detail}` : '')).join('')}</span>
      </span>
      {isRunning && <Progress label="Messages scanned" value={scanned / total} />}
      {isRunning ? (
        <Button small icon={Square} onClick={stream.cancel}>
          Cancel
        </Button>
      ) : (
        <Button small icon={RotateCw} onClick={onRestart}>
          Refresh
        </Button>
      )}
    </div>
  );
}

function NoMatches({
  isComplete,
  hasFilter,
}: {
  readonly isComplete: boolean;
  readonly hasFilter: boolean;
}): ReactNode {
  if (!isComplete) {
    return (
      <EmptyState icon={SearchX} title="No matches so far">
        Not every message has been read.
      </EmptyState>
    );
  }
  if (!hasFilter) return <EmptyState title="No messages">Nothing has been sent, or everything has expired.</EmptyState>;
  return (
    <EmptyState icon={SearchX} title="No message matches">
      Filters are case-sensitive, and all of them must match. An ID, key, header or field must match in full.
    </EmptyState>
  );
}
