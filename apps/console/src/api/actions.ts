import { useMutation } from '@tanstack/react-query';
import { toast } from '../ui/toasts.js';
import { useMounted } from '../ui/use-mounted.js';
import { type ApiError, postJson } from './client.js';
import { refreshQueries, useReadOnly } from './queries.js';

export interface ActionOptions<Result> {
  /** The text of the toast after a success. Default: no toast. */
  readonly success?: string | ((result: Result) => string) | undefined;
  /** The caller shows `error` itself, so a failure needs a toast only if the caller was closed meanwhile. */
  readonly inlineError?: boolean;
}

export interface Action<Body, Result> {
  /** Resolves with undefined if the action failed. Never rejects. */
  readonly run: (body: Body) => Promise<Result | undefined>;
  readonly reset: () => void;
  readonly data: Result | undefined;
  readonly error: ApiError | null;
  readonly isPending: boolean;
  readonly isReadOnly: boolean;
  /** The action is running, or the console is read-only. */
  readonly isDisabled: boolean;
}

/** Posts to a path under `/api`, reports the outcome and reloads the screen's queries. */
export function useAction<Body extends object = object, Result = unknown>(
  target: string,
  { success, inlineError = false }: ActionOptions<Result> = {},
): Action<Body, Result> {
  const isReadOnly = useReadOnly();
  const isMounted = useMounted();
  const { mutateAsync, reset, data, error, isPending } = useMutation<Result, ApiError, Body>({
    mutationFn: (body) => postJson<Result>(target, body),
    onSuccess: (result) => {
      if (success !== undefined) toast(typeof success === 'string' ? success : success(result));
    },
    onError: ({ message }) => {
      if (!inlineError || !isMounted.current) toast(message, 'danger');
    },
    onSettled: refreshQueries,
  });
  const run = (body: Body): Promise<Result | undefined> => mutateAsync(body).catch(() => undefined);
  return { run, reset, data, error, isPending, isReadOnly, isDisabled: isPending || isReadOnly };
}
