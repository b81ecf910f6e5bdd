import type { ReactNode } from 'react';
import { useStatus } from '../api/queries.js';
import { Button } from './button.js';
import { CircleAlert, Inbox, type IconComponent, RotateCw } from './icons.js';
import { Notice } from './indicators.js';

interface EmptyStateProps {
  readonly title: string;
  readonly icon?: IconComponent;
  readonly action?: ReactNode;
  /** Why there is nothing, and what would change that. */
  readonly children?: ReactNode;
}

export function EmptyState({ title, icon: Icon = Inbox, action, children }: EmptyStateProps): ReactNode {
  return (
    <div className="state">
      <span className="state-icon tone-neutral">
        <Icon />
      </span>
      <strong>{title}</strong>
      {children && <div className="muted">{children}</div>}
      {action}
    </div>
  );
}

interface ErrorStateProps {
  readonly error: Error;
  readonly title?: string;
  readonly onRetry?: (() => void) | undefined;
}

export function ErrorState({ error, title = 'This could not be loaded', onRetry }: ErrorStateProps): ReactNode {
  const isInvalid = Reflect.get(error, 'status') === 400;
  return (
    <div className="state" role="alert">
      <span className="state-icon tone-danger">
        <CircleAlert />
      </span>
      <strong>{isInvalid ? 'The input is invalid' : title}</strong>
      <div className="muted">{error.message}</div>
      {onRetry && !isInvalid && (
        <Button icon={RotateCw} onClick={onRetry}>
          Try again
        </Button>
      )}
    </div>
  );
}

export function Loading({ rows = 4 }: { readonly rows?: number }): ReactNode {
  return (
    <div className="skeleton" role="status" aria-label="Loading">
      {Array.from({ length: rows }, (_, index) => (
        <div key={index} />
      ))}
    </div>
  );
}

interface LoadedProps<T> {
  /** The result of `useApi` or `useLive`. */
  readonly query: { readonly data: T | undefined; readonly error: Error | null; readonly refetch: () => unknown };
  readonly children: (data: T) => ReactNode;
}

/** Renders a query's data, or its loading or error state. Data that could not be refreshed stays, with a warning. */
export function Loaded<T>({ query: { data, error, refetch }, children }: LoadedProps<T>): ReactNode {
  const hasBanner = useStatus()?.outage !== null || (error !== null && Reflect.get(error, 'status') === 0);
  if (data === undefined) return error ? <ErrorState error={error} onRetry={() => void refetch()} /> : <Loading />;
  return (
    <>
      {error && !hasBanner && (
        <Notice tone="warning" title="This data may be out of date">
          {error.message}
        </Notice>
      )}
      {children(data)}
    </>
  );
}
