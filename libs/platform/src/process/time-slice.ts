import { scheduler } from 'node:timers/promises';

/** Two slices can follow each other: one that a socket's data has begun, and the one that continues its backlog. */
const SLICE_MS = 20;

/** When the current slice began. A slice ends at the latest when the event loop next runs its immediates. */
let startedMs: number | undefined;
/** The backlogs that were told to wait, in the order in which they continue. */
const waiting = new Set<() => void>();

/**
 * Whether a backlog has held the event loop for too long to start another message. If so, `resume` is called once timers
 * and sockets have been served. Handlers that await no I/O would otherwise run a whole backlog as one chain of promises.
 *
 * All backlogs of a process share one slice and take it round-robin, so that their number does not multiply the delay.
 */
export function yieldsToEventLoop(resume: () => void, nowMs: number = performance.now()): boolean {
  if (!isUsedUp(nowMs)) return false;
  if (!waiting.has(resume)) scheduleResumption();
  waiting.add(resume);
  return true;
}

function isUsedUp(nowMs: number): boolean {
  return nowMs - (startedMs ?? startSlice()) >= SLICE_MS;
}

function startSlice(): number {
  onImmediate(() => (startedMs = undefined));
  return (startedMs = performance.now());
}

function scheduleResumption(): void {
  onImmediate(resumeNext);
  // If every backlog has continued and none waits again, the slice ends. Otherwise the routes that run next would use it up.
  onImmediate(() => {
    if (waiting.size === 0) startedMs = undefined;
  });
}

/**
 * Runs once for each waiting backlog. Other work, such as a route, may have used up the slice that made them wait. So
 * all of them continue in the same tick, until they have used up a slice themselves.
 */
function resumeNext(): void {
  if (isUsedUp(performance.now())) return scheduleResumption();
  const [resume] = waiting;
  waiting.delete(resume!);
  resume!();
}

/** Works like `setImmediate`, but fake timers do not replace it. A fake would never end the slice. */
function onImmediate(run: () => void): void {
  void scheduler.yield().then(run);
}
