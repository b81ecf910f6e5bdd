import type { Sample } from '../sampling/sample.js';
import type { Problem } from './api-types.js';

/**
 * Returns `isPaused: true`, for spreading into a group's problem, if the group is paused as a whole or its handler is
 * paused in every process.
 */
export function pauseOf({ subscribers, catalog }: Sample, channel: string, group: string): Pick<Problem, 'isPaused'> {
  const members = catalog.get(channel)?.handlers.filter(({ handler }) => handler.group === group) ?? [];
  const arePaused = members.length > 0 && members.every(({ state }) => state === 'paused');
  return arePaused || subscribers?.pausedGroups.has(group) === true ? { isPaused: true } : {};
}
