import { nodeClock } from '@trunkline/platform';
import { BehaviorSubject } from 'rxjs';

/** After this long, the process has evidently outlived that shutdown. */
const SHUTDOWN_MS = 30_000;

let startedMs = -Infinity;

/** Set while a closing application runs its hooks and waits for its HTTP requests. The value resolves after that. */
export const applicationClosed = new BehaviorSubject<Promise<void> | undefined>(undefined);

/** Records that an application or server of this process is closing. A client does not know its application. */
export function announceShutdown(): void {
  startedMs = nodeClock.monotonicMs() - shutdownElapsedMs();
}

/** Records that a closing application has stopped its handlers. Returns the function to call when it has closed. */
export function announceHandlersStopped(): () => void {
  let resolve: () => void;
  const closed = new Promise<void>((resolveClosed) => (resolve = resolveClosed));
  applicationClosed.next(closed);
  return () => {
    resolve();
    if (applicationClosed.value === closed) applicationClosed.next(undefined);
  };
}

/** How long ago the current shutdown started, or 0 if none has started since `sinceMs`. */
export function shutdownElapsedMs(sinceMs = -Infinity): number {
  const elapsedMs = nodeClock.monotonicMs() - startedMs;
  return startedMs >= sinceMs && elapsedMs < SHUTDOWN_MS ? elapsedMs : 0;
}
