import { HIGH_DEDUPE_PREFIX } from '@trunkline/bus/engine';
import { channelFor } from '@trunkline/kernel';
import type { RedisContext } from '../../context.js';
import { ADD_DEDUPE_IDS } from './scripts.js';

const BATCH_IDS = 1_000;

/** Copies the dedupe ids of a plain queue's other partitions, and of its high priority, to its first partition. */
export async function gatherDedupeIds(context: RedisContext, channel: string): Promise<void> {
  const { channels, keys } = context;
  const target = keys.partition(channel, 0).ids;
  const copyChannel = async (name: string, prefix: string): Promise<void> => {
    const length = (await channels.refresh(name))?.partitions ?? 0;
    const sources = Array.from({ length }, (_, index) => keys.partition(name, index).ids);
    await Promise.all(sources.filter((key) => key !== target).map((key) => copySet(context, key, target, prefix)));
  };
  await Promise.all([copyChannel(channel, ''), copyChannel(channelFor(channel, 'high'), HIGH_DEDUPE_PREFIX)]);
}

/** It starts with the latest expiry, so that the removal of expired ids does not shift the rest. */
async function copySet({ reads }: RedisContext, source: string, target: string, prefix: string): Promise<void> {
  for (let from = 0; ; from += BATCH_IDS) {
    const range = [source, from, from + BATCH_IDS - 1, 'REV', 'WITHSCORES'];
    const pairs = (await reads.command('zrange', range)) as readonly string[];
    if (pairs.length > 0) await reads.run(ADD_DEDUPE_IDS, [target], [prefix, ...pairs]);
    if (pairs.length < 2 * BATCH_IDS) return;
  }
}
