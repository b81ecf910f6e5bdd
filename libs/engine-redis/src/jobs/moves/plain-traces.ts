import type { ChannelSpec } from '@trunkline/bus/engine';
import { channelFor } from '@trunkline/kernel';
import type { RedisContext } from '../../context.js';
import { jobKeys } from '../../keys.js';
import { PARTITION_USE } from './scripts.js';

/** Whether a queue without settings has left anything of the log-based store, and so is not a new one. */
export async function hasPlainTraces(
  context: RedisContext,
  { channel, partitions = 1 }: ChannelSpec,
): Promise<boolean> {
  const length = Math.max(partitions, context.settings.partitions);
  const usesOf = (name: string, count: number): Promise<unknown>[] =>
    Array.from({ length: count }, (_, partition) => {
      const keys = context.keys.partition(name, partition);
      return context.reads.run(PARTITION_USE, [keys.end, keys.due, jobKeys(keys).state], []);
    });
  const uses = await Promise.all([
    ...usesOf(channel, length),
    ...usesOf(channelFor(channel, 'high'), length),
    ...usesOf(channelFor(channel, 'jobs'), 1),
  ]);
  return uses[0] !== 'stored' && uses.includes('plain');
}
