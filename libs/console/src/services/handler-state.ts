import type { AnnouncedHandler, Announcement } from '@trunkline/bus/engine';
import type { HandlerState } from './api-types.js';

/** A handler is stalled once one message has blocked others for this long. */
const STALLED_MS = 30_000;
/** A handler of a new process has this long to start. */
const START_MS = 30_000;

const BY_SEVERITY: readonly HandlerState[] = ['failed', 'stalled', 'paused', 'starting', 'running', 'inactive'];

export function handlerState({ state, stalledMs }: AnnouncedHandler, uptimeMs: number): HandlerState {
  if (state === 'running') return stalledMs >= STALLED_MS ? 'stalled' : 'running';
  if (state === 'starting' || state === 'waiting') return uptimeMs < START_MS ? 'starting' : 'failed';
  return state === 'closed' ? 'inactive' : state;
}

/** The name under which problems and metrics report a handler. A broadcast handler has no group. */
export function handlerSubject({ group, channel }: AnnouncedHandler): string {
  return group ?? channel;
}

/** How long a process had been running at its last announcement, by its own clock. */
export function uptimeMs({ startedAtMs, sentAtMs }: Announcement): number {
  return Math.max(0, sentAtMs - startedAtMs);
}

/** The handler in the worst state. */
export function leastHealthy<T extends { readonly state: HandlerState }>(handlers: readonly T[]): T | undefined {
  return handlers.toSorted((left, right) => BY_SEVERITY.indexOf(left.state) - BY_SEVERITY.indexOf(right.state))[0];
}
