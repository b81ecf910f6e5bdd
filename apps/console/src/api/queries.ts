import { QueryClient, type UseQueryResult, keepPreviousData, useQuery } from '@tanstack/react-query';
import type { ConsoleStatus } from '../../../../libs/console/src/core/api-types.js';
import { type ApiError, type Params, getJson, withParams } from './client.js';

const REFRESH_MS = 3_000;
const STATUS_REFRESH_MS = 2_000;
const STATUS_TIMEOUT_MS = 8_000;

/** `networkMode`: a console on this machine is reachable even if the browser is offline. */
export const queryClient = new QueryClient({
  defaultOptions: { queries: { retry: false, networkMode: 'always' }, mutations: { networkMode: 'always' } },
});

export interface ApiOptions {
  readonly params?: Params;
  /** How often to reload while the tab is visible, or false for never. Default: 3 seconds. */
  readonly refreshMs?: number | false;
  readonly enabled?: boolean;
  /** Keeps showing the previous result while the one for new parameters loads. */
  readonly keepPrevious?: boolean;
  /** For the initial values of a form: it is not polled, and a form that opens later never starts with this result. */
  readonly isSnapshot?: boolean;
}

/** Loads a path under `/api` and keeps it fresh. After a failed reload, `data` keeps its last value. */
export function useApi<T>(target: string, options: ApiOptions = {}): UseQueryResult<T, ApiError> {
  const { params, refreshMs = REFRESH_MS, enabled = true, keepPrevious = false } = options;
  const url = withParams(target, params);
  return useQuery<T, ApiError>({
    queryKey: ['api', url],
    queryFn: ({ signal }) => getJson<T>(url, signal),
    refetchInterval: refreshMs,
    refetchOnWindowFocus: refreshMs !== false,
    enabled,
    ...(keepPrevious && { placeholderData: keepPreviousData }),
    ...(options.isSnapshot && { gcTime: 0, refetchInterval: false, refetchOnWindowFocus: false }),
  });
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
export function useStatusPolling(): UseQueryResult<ConsoleStatus, ApiError> {
  return useQuery<ConsoleStatus, ApiError>({ ...STATUS_QUERY, refetchInterval: STATUS_REFRESH_MS });
}

export function useStatus(): ConsoleStatus | undefined {
  return useQuery({ ...STATUS_QUERY, enabled: false }).data;
}

/** True until the server has reported that it accepts actions. */
export function useReadOnly(): boolean {
  return useStatus()?.isReadOnly ?? true;
}
