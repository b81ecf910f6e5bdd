import { type ReactNode, useMemo, useState } from 'react';
import { useReadOnly } from '../api/index.js';
import { Send } from '../ui/icons.js';
import { Button, Card, Page, Tabs, useFilters } from '../ui/index.js';
import { FilterForm, type Filters, NO_FILTERS, PERIODS } from './filter-form.js';
import { LiveTail } from './live-tail.js';
import { MessageDrawer } from './message-details.js';
import { SearchResults } from './search-results.js';
import { SendDrawer } from './send-drawer.js';

const VIEWS = [
  { id: 'search', label: 'Stored' },
  { id: 'tail', label: 'Live tail' },
] as const;

export function MessagesPage(): ReactNode {
  const [{ view, open, ...filters }, setUrl] = useFilters({ ...NO_FILTERS, view: 'search', open: '' });
  const [run, setRun] = useState(0);
  const [isSending, setSending] = useState(false);
  const isReadOnly = useReadOnly();
  const { last, since, until, ...conditions } = filters;
  const isLive = view === 'tail';
  const searchKey = JSON.stringify([filters, run]);
  // A relative period is fixed when its search starts.
  const periodStartMs = useMemo(() => {
    const period = PERIODS.get(last);
    return period && Date.now() - period.ms;
  }, [searchKey, isLive]);
  const restart = (): void => setRun(run + 1);
  const submit = (next: Filters): void => {
    if (JSON.stringify(next) === JSON.stringify(filters)) restart();
    else setUrl(next, { push: true });
  };
  const selection = { selected: open, onSelect: (position: string): void => setUrl({ open: position }) };
  const send = (
    <Button
      variant="primary"
      icon={Send}
      {...(isReadOnly && { disabled: true, title: 'The console is read-only' })}
      onClick={() => setSending(true)}
    >
      Send a message
    </Button>
  );
  return (
    <Page title="Messages" description="Events, jobs, calls and dead letters, newest first." actions={send}>
      <Card>
        <FilterForm filters={filters} isLive={isLive} onSubmit={submit} />
      </Card>
      <Card flush>
        <Tabs label="View" tabs={VIEWS} value={view} onChange={(id) => setUrl({ view: id })} />
        {isLive ? (
          <LiveTail key={searchKey} params={conditions} {...selection} />
        ) : (
          <SearchResults
            key={searchKey}
            params={{ ...conditions, since: since || periodStartMs, until }}
            hasFilter={Object.values({ ...filters, channel: '' }).some(Boolean)}
            onRestart={restart}
            {...selection}
          />
        )}
      </Card>
      {open !== '' && <MessageDrawer key={open} position={open} onClose={() => setUrl({ open: '' })} />}
      {isSending && <SendDrawer channel={filters.channel} onClose={() => setSending(false)} />}
    </Page>
  );
}
