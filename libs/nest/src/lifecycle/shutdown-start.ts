import { nodeClock } from '@trunkline/platform';

/** After this long, the process has evidently outlived that shutdown. */
const SHUTDOWN_MS = 30_000;

let startedMs = -Infinity;

/** Records that an application or server of this process is closing. A client does not know its application. */
export function announceShutdown(): void {
  startedMs = nodeClock.monotonicMs() - shutdownElapsedMs();
}

/** How long ago the current shutdown started, or 0 if none has started since `sinceMs`. */
export function shutdownElapsedMs(sinceMs = -Infinity): number {
  const elapsedMs = nodeClock.monotonicMs() - startedMs;
  return startedMs >= sinceMs && elapsedMs < SHUTDOWN_MS ? elapsedMs : 0;
}
