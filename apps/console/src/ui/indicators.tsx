import type { ReactNode } from 'react';
import { formatAgo, formatDateTime, formatTime } from './format.js';
import { CircleAlert, CircleCheck, Info, TriangleAlert } from './icons.js';
import { createStore } from './store.js';

export type Tone = 'neutral' | 'info' | 'success' | 'warning' | 'danger' | 'accent';

interface BadgeProps {
  readonly tone?: Tone | undefined;
  /** Adds a dot, for a state. */
  readonly dot?: boolean;
  readonly title?: string | undefined;
  readonly children: ReactNode;
}

export function Badge({ tone = 'neutral', dot = false, title, children }: BadgeProps): ReactNode {
  return (
    <span className={`badge tone-${tone}`} title={title}>
      {dot && <span className="dot" />}
      {children}
    </span>
  );
}

interface StatProps {
  readonly label: string;
  readonly value: ReactNode;
  readonly hint?: ReactNode;
  readonly tone?: Tone | undefined;
  /** A sparkline, for example. */
  readonly children?: ReactNode;
}

/** A headline number. Place several in {@link Stats}. */
export function Stat({ label, value, hint, tone, children }: StatProps): ReactNode {
  return (
    <div className="stat" role="group" aria-label={label}>
      <span className="stat-label">{label}</span>
      <div className="stat-main">
        <span className={tone && tone !== 'neutral' ? `stat-value toned tone-${tone}` : 'stat-value'}>{value}</span>
        {children}
      </div>
      {hint && <span className="muted small">{hint}</span>}
    </div>
  );
}

export function Stats({ children }: { readonly children: ReactNode }): ReactNode {
  return <div className="stats">{children}</div>;
}

const ICONS = {
  neutral: Info,
  info: Info,
  accent: Info,
  success: CircleCheck,
  warning: TriangleAlert,
  danger: CircleAlert,
};

interface NoticeProps {
  readonly tone?: Tone;
  readonly title?: ReactNode;
  readonly action?: ReactNode;
  readonly children?: ReactNode;
}

/** A message within a screen. */
export function Notice({ tone = 'info', title, action, children }: NoticeProps): ReactNode {
  const Icon = ICONS[tone];
  return (
    <div className={`notice tone-${tone}`} role={tone === 'danger' ? 'alert' : 'note'}>
      <Icon />
      <div className="grow">
        {title && <strong>{title}</strong>}
        {children && <div>{children}</div>}
      </div>
      {action}
    </div>
  );
}

interface ProgressProps {
  /** From 0 to 1. */
  readonly value: number;
  readonly label: string;
  readonly tone?: Tone;
}

export function Progress({ value, label, tone = 'accent' }: ProgressProps): ReactNode {
  const percent = Math.round(Math.min(1, Math.max(0, value || 0)) * 100);
  return (
    <div className={`progress tone-${tone}`} role="progressbar" aria-label={label} aria-valuenow={percent}>
      <div style={{ width: `${percent}%` }} />
    </div>
  );
}

const seconds = createStore(0);
setInterval(() => {
  if (!document.hidden) seconds.set(seconds.get() + 1);
}, 1_000);

/** Renders a component every second, so that its ages advance while its data stays the same. */
export function useEverySecond(): void {
  seconds.use();
}

/** A timestamp relative to now, which stays current. Its tooltip has the exact time. */
export function Time({ ms }: { readonly ms: number | null | undefined }): ReactNode {
  useEverySecond();
  return (
    <time className="nowrap" title={formatDateTime(ms) + formatTime(ms).slice(8)}>
      {formatAgo(ms)}
    </time>
  );
}
