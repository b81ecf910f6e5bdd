import type { Sample } from '../sampling/sample.js';
import type { Problem } from './api-types.js';

/** Marks the problem of a group that is paused as a whole, or in each of its processes. */
export function pauseOf({ subscribers, catalog }: Sample, channel: string, group: string): Pick<Problem, 'isPaused'> {
  const members = catalog.get(channel)?.handlers.filter(({ handler }) => handler.group === group) ?? [];
  const arePaused = members.length > 0 && members.every(({ state }) => state === 'paused');
  return arePaused || subscribers?.pausedGroups.has(group) === true ? { isPaused: true } : {};
}
