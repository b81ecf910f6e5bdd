import { useEffect, useEffectEvent, useState, useSyncExternalStore } from 'react';
import { type ApiError, type Params, toApiError, withParams } from './client.js';
import { readEventStream } from './event-stream.js';

const RECONNECT_MS = 1_500;

export interface StreamOptions<T> {
  readonly params?: Params;
  readonly enabled?: boolean;
  /**
   * The stream is endless. It reconnects after a failure, and is closed while the tab is hidden, because all tabs share
   * the browser's six connections to a host.
   */
  readonly isLive?: boolean;
  /** Called for every connection, before its first value. */
  readonly onOpen?: () => void;
  readonly onValue: (value: T) => void;
}

export type StreamState = 'idle' | 'connecting' | 'open' | 'done' | 'cancelled' | 'failed';

export interface Stream {
  readonly state: StreamState;
  readonly error: ApiError | null;
  /** Closes the connection, which stops the work on the server. */
  readonly cancel: () => void;
  readonly restart: () => void;
}

/** Reads server-sent events from a path under `/api`. It restarts when the path or the parameters change. */
export function useStream<T>(target: string, options: StreamOptions<T>): Stream {
  const { params, enabled = true, isLive = false } = options;
  const url = withParams(target, params);
  const [attempt, setAttempt] = useState(0);
  const key = `${attempt} ${url}`;
  const [cancelledKey, setCancelledKey] = useState<string>();
  const [progress, setProgress] = useState<{ key: string; state: StreamState; error?: ApiError }>();
  const isHidden = useSyncExternalStore(onVisibilityChange, () => isLive && document.hidden);
  if (cancelledKey !== undefined && cancelledKey !== key) setCancelledKey(undefined);
  const isActive = enabled && !isHidden && cancelledKey !== key;
  const onOpen = useEffectEvent(() => options.onOpen?.());
  const onValue = useEffectEvent((value: unknown) => options.onValue(value as T));

  useEffect(() => {
    if (!isActive) return undefined;
    const closed = new AbortController();
    let timer: number | undefined;
    const finish = (error?: ApiError): void => {
      if (closed.signal.aborted) return;
      setProgress(error ? { key, state: 'failed', error } : { key, state: 'done' });
      // What a live page shows may appear later, so a 404 is not final.
      if (isLive && (error?.isTransient === true || error?.status === 404))
        timer = window.setTimeout(connect, RECONNECT_MS);
    };
    const opened = (): void => {
      setProgress({ key, state: 'open' });
      onOpen();
    };
    const connect = (): void => {
      readEventStream(url, closed.signal, { onOpen: opened, onValue }).then(
        () => finish(),
        (reason: unknown) => finish(toApiError(reason)),
      );
    };
    connect();
    return () => {
      closed.abort();
      clearTimeout(timer);
      setProgress(undefined);
    };
  }, [key, url, isActive, isLive]);

  const current = isActive && progress?.key === key ? progress : undefined;
  const inactive = cancelledKey === key ? 'cancelled' : 'idle';
  return {
    state: isActive ? (current?.state ?? 'connecting') : inactive,
    error: current?.error ?? null,
    cancel: () => setCancelledKey(key),
    restart: () => setAttempt((count) => count + 1),
  };
}

export interface Live<T> {
  readonly data: T | undefined;
  readonly error: ApiError | null;
  readonly refetch: () => void;
}

/** The latest value of an endless stream of snapshots. It has the shape that `Loaded` takes. */
export function useLive<T>(url: string): Live<T> {
  const [latest, setLatest] = useState<{ url: string; data: T }>();
  const { error, restart } = useStream<T>(url, { isLive: true, onValue: (data) => setLatest({ url, data }) });
  if (error?.status === 404 && latest !== undefined) setLatest(undefined);
  return { data: latest?.url === url ? latest.data : undefined, error, refetch: restart };
}

function onVisibilityChange(listener: () => void): () => void {
  document.addEventListener('visibilitychange', listener);
  return () => document.removeEventListener('visibilitychange', listener);
}
