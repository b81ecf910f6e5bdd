import { channelFor } from '@trunkline/kernel';
import type { DedupeSource } from '../limits/dedupe-index.js';
import type { Partition } from '../replica/partition.js';
import type { MoveComponents } from './dependencies.js';

/** Clients put it before the dedupe id of a high-priority job of the store. */
const HIGH_ID_PREFIX = ' ';

/**
 * The replicas on this node that hold dedupe ids from before a queue's move: its other partitions, and those of its
 * high priority. Their jobs are now sent to the first partition.
 */
export async function formerPartitions(
  { topic, index }: Partition,
  { metadata, replicas }: Pick<MoveComponents, 'metadata' | 'replicas'>,
): Promise<readonly DedupeSource[]> {
  if (index !== 0) return [];
  const sourcesOf = async (name: string, prefix: string, first: number): Promise<DedupeSource[]> => {
    const found = metadata.image.topics.byName(name);
    if (found === undefined) return [];
    const indexes = [...found.partitions.keys()].slice(first);
    await replicas.whenOpen([{ name, topicId: found.id, indexes }]);
    return indexes.flatMap((each) => replicas.partition(name, each) ?? []).map((partition) => ({ partition, prefix }));
  };
  return [...(await sourcesOf(topic, '', 1)), ...(await sourcesOf(channelFor(topic, 'high'), HIGH_ID_PREFIX, 0))];
}
