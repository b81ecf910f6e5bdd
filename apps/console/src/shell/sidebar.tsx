import type { ReactNode } from 'react';
import { Link, useLocation } from 'wouter';
import { useStatus } from '../api/queries.js';
import { Button } from '../ui/button.js';
import { Keyboard, Moon, Sun } from '../ui/icons.js';
import { Badge } from '../ui/indicators.js';
import { toggleTheme, useTheme } from '../ui/theme.js';
import logo from './logo.svg';
import { SECTIONS } from './sections.js';

interface SidebarProps {
  readonly isConnected: boolean;
  readonly onHelp: () => void;
}

export function Sidebar({ isConnected, onHelp }: SidebarProps): ReactNode {
  const [location] = useLocation();
  const current = `/${location.split('/')[1]}`;
  const status = useStatus();
  const isDark = useTheme() === 'dark';
  return (
    <aside className="sidebar">
      <div className="brand">
        <img src={logo} alt="" width={26} height={26} />
        <span>Trunkline</span>
      </div>
      <nav aria-label="Screens">
        {SECTIONS.map(({ label, href, icon: Icon, includes }) => (
          <Link
            key={href}
            href={href}
            title={label}
            aria-current={current === href || current === includes ? 'page' : undefined}
          >
            <Icon />
            <span>{label}</span>
          </Link>
        ))}
      </nav>
      {status && (
        <div className="connection">
          <div className="row">
            <span className={`dot tone-${isConnected ? 'success' : 'danger'}`} />
            <strong>{isConnected ? 'Connected' : 'Disconnected'}</strong>
            {status.isReadOnly && <Badge tone="warning">Read-only</Badge>}
          </div>
          <span className="muted truncate" title={status.target}>
            {status.target}
          </span>
        </div>
      )}
      <div className="sidebar-tools">
        <Button
          variant="ghost"
          icon={isDark ? Sun : Moon}
          aria-label={`Switch to the ${isDark ? 'light' : 'dark'} theme`}
          onClick={toggleTheme}
        />
        <Button variant="ghost" icon={Keyboard} aria-label="Keyboard shortcuts" onClick={onHelp} />
      </div>
    </aside>
  );
}
