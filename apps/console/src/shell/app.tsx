import { type ReactNode, useEffect, useRef, useState } from 'react';
import { useLocation } from 'wouter';
import type { ConsoleStatus } from '../../../../libs/console/src/core/api-types.js';
import type { ApiError } from '../api/client.js';
import { refreshQueries, useStatusPolling } from '../api/queries.js';
import { Unplug } from '../ui/icons.js';
import { Toasts } from '../ui/toasts.js';
import { Login } from './login.js';
import { Screens } from './screens.js';
import { ShortcutHelp, useShortcuts } from './shortcuts.js';
import { Sidebar } from './sidebar.js';

interface Outage {
  readonly title: string;
  readonly detail: string;
}

function outageOf(status: ConsoleStatus | undefined, error: ApiError | null): Outage | undefined {
  if (error) return { title: "The console's server is unreachable.", detail: error.message };
  if (!status?.outage) return undefined;
  const { engine, reason } = status.outage;
  return { title: `The ${engine === undefined ? 'broker' : `${engine} server`} is unreachable.`, detail: reason };
}

export function App(): ReactNode {
  const { data: status, error } = useStatusPolling();
  const [path] = useLocation();
  const [isHelpOpen, setHelpOpen] = useState(false);
  useShortcuts(() => setHelpOpen(true));
  const outage = outageOf(status, error);
  const isConnected = outage === undefined;
  const wasConnected = useRef(true);
  useEffect(() => {
    if (isConnected && !wasConnected.current) refreshQueries();
    wasConnected.current = isConnected;
  }, [isConnected]);
  useEffect(() => {
    scrollTo(0, 0);
  }, [path]);
  if (error?.status === 401 || error?.status === 403) {
    return <Login reason={error.message} acceptsToken={error.code === 'TOKEN_REQUIRED'} />;
  }
  return (
    <div className="shell">
      <a className="skip-link button" href="#content">
        Skip to the content
      </a>
      <Sidebar isConnected={isConnected} onHelp={() => setHelpOpen(true)} />
      <main id="content" tabIndex={-1}>
        {outage && (
          <div className="banner" role="alert" title={outage.detail}>
            <Unplug />
            <strong>{outage.title}</strong>
            <span className="truncate">The data below may be out of date. Reconnecting…</span>
          </div>
        )}
        <Screens />
      </main>
      {isHelpOpen && <ShortcutHelp onClose={() => setHelpOpen(false)} />}
      <Toasts />
    </div>
  );
}
