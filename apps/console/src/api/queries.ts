import { QueryCache, QueryClient, type UseQueryResult, keepPreviousData, useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import type { ConsoleStatus } from '../../../../libs/console/src/core/api-types.js';
import { type ApiError, type Params, getJson, toApiError, withParams } from './client.js';

const REFRESH_MS = 3_000;
const STATUS_REFRESH_MS = 2_000;
const STATUS_TIMEOUT_MS = 8_000;

/**
 * A result may hold data that is later erased. So it is dropped when its path responds with 404, and when it leaves the
 * screen (`gcTime`). `networkMode`: a console on this machine is reachable even if the browser is offline.
 */
export const queryClient = new QueryClient({
  queryCache: new QueryCache({
    onError(error, query) {
      if (toApiError(error).status === 404) query.setState({ data: undefined });
    },
  }),
  defaultOptions: { queries: { retry: false, gcTime: 0, networkMode: 'always' }, mutations: { networkMode: 'always' } },
});

export interface ApiOptions {
  readonly params?: Params;
  /** How often to reload while the tab is visible, or false for never. Default: 3 seconds. */
  readonly refreshMs?: number | false;
  readonly enabled?: boolean;
  /** Keeps showing the previous result while the one for new parameters loads. */
  readonly keepPrevious?: boolean;
}

type ApiResult<T> = Pick<
  UseQueryResult<T, ApiError>,
  'data' | 'error' | 'isFetching' | 'isPlaceholderData' | 'refetch'
>;

/** A query without data clears its error during each reload, which would make a page blink. This keeps the error. */
function useLastError<T>(query: UseQueryResult<T, ApiError>): ApiResult<T> {
  const { data, error, errorUpdateCount, isPending, isFetching, isPlaceholderData, refetch } = query;
  const [last, setLast] = useState(error);
  if (error !== null && error !== last) setLast(error);
  if (errorUpdateCount > 0 && (isPending || isPlaceholderData))
    return { data: undefined, error: last, isFetching, isPlaceholderData: false, refetch };
  return { data, error, isFetching, isPlaceholderData, refetch };
}

/** Loads a path under `/api` and keeps it fresh. After a failed reload other than a 404, `data` keeps its last value. */
export function useApi<T>(target: string, options: ApiOptions = {}): ApiResult<T> {
  const { params, refreshMs = REFRESH_MS, enabled = true, keepPrevious = false } = options;
  const url = withParams(target, params);
  const query = useQuery<T, ApiError>({
    queryKey: ['api', url],
    queryFn: ({ signal }) => getJson<T>(url, signal),
    refetchInterval: refreshMs,
    refetchOnWindowFocus: refreshMs !== false,
    enabled,
    ...(keepPrevious && { placeholderData: keepPreviousData }),
  });
  return useLastError(query);
}

/** Reloads everything that {@link useApi} has on screen. */
export function refreshQueries(): void {
  void queryClient.invalidateQueries({ queryKey: ['api'] });
}

const STATUS_QUERY = {
  queryKey: ['status'],
  queryFn: ({ signal }: { signal: AbortSignal }) => getJson<ConsoleStatus>('/status', signal, STATUS_TIMEOUT_MS),
};

/** Polls the console's status. Only the shell calls this; screens use {@link useStatus}. */
export function useStatusPolling(): ApiResult<ConsoleStatus> {
  return useLastError(useQuery<ConsoleStatus, ApiError>({ ...STATUS_QUERY, refetchInterval: STATUS_REFRESH_MS }));
}

export function useStatus(): ConsoleStatus | undefined {
  return useQuery({ ...STATUS_QUERY, enabled: false }).data;
}

/** True until the server has reported that it accepts actions. */
export function useReadOnly(): boolean {
  return useStatus()?.isReadOnly ?? true;
}
