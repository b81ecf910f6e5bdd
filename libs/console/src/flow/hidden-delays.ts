import type { BusEngine } from '@trunkline/bus/engine';

/** Whether the engine keeps the delayed jobs of some queue outside its channel. The job store never does. */
export async function hidesDelayedJobs({ capabilities }: BusEngine): Promise<boolean> {
  const { nativeDelay, jobs, listChannels } = capabilities;
  if (nativeDelay !== true) return false;
  if (jobs === undefined || listChannels === undefined) return true;
  const queues = (await listChannels()).filter(({ channel, isWork }) => isWork === true && !channel.endsWith('.high'));
  return (await Promise.all(queues.map(({ channel }) => jobs.find(channel)))).includes(undefined);
}
