import { nodeClock } from '@trunkline/platform';
import { BehaviorSubject } from 'rxjs';

/** After this long, the process has evidently outlived that shutdown. */
const SHUTDOWN_MS = 30_000;

export interface ClosingApplication {
  readonly startedMs: number;
  /** The longest `drainMs` of its buses. */
  readonly drainMs: number;
  readonly closed: Promise<void>;
}

/** Set while an application has stopped its handlers, and runs its hooks or waits for its HTTP requests. */
export const closingApplication = new BehaviorSubject<ClosingApplication | undefined>(undefined);

let latestStartMs = -Infinity;

/** Records that an application or server of this process is closing. A client does not know its application. */
export function announceShutdown(): void {
  latestStartMs = nodeClock.monotonicMs() - shutdownElapsedMs();
}

/** Sets `closingApplication`. Returns the function to call when the application has closed. */
export function announceHandlersStopped(startedMs: number, drainMs: number): () => void {
  let resolveClosed: () => void;
  const application = { startedMs, drainMs, closed: new Promise<void>((resolve) => (resolveClosed = resolve)) };
  closingApplication.next(application);
  return () => {
    resolveClosed();
    if (closingApplication.value === application) closingApplication.next(undefined);
  };
}

/** How long ago a shutdown started, or 0 if that was before `sinceMs`. */
export function shutdownElapsedMs(sinceMs = -Infinity, startedMs = latestStartMs): number {
  const elapsedMs = nodeClock.monotonicMs() - startedMs;
  return startedMs >= sinceMs && elapsedMs < SHUTDOWN_MS ? elapsedMs : 0;
}
