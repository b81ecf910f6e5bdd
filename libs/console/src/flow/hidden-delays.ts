import type { BusEngine } from '@trunkline/bus/engine';
import { hasRole } from '@trunkline/kernel';

/** Whether the engine keeps the delayed jobs of some queue outside its channel. The job store never does. */
export async function hidesDelayedJobs({ capabilities }: BusEngine): Promise<boolean> {
  const { nativeDelay, jobs, listChannels } = capabilities;
  if (nativeDelay !== true) return false;
  if (jobs === undefined) return true;
  const queues = (await listChannels()).filter(({ channel, isWork }) => isWork === true && !hasRole(channel, 'high'));
  return (await Promise.all(queues.map(({ channel }) => jobs.find(channel)))).includes(undefined);
}
