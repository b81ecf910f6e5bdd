import { channelFor } from '@trunkline/kernel';
import type { RedisContext } from '../../context.js';
import { isOutOfMemory } from '../../errors.js';
import { CHECK_MEMORY } from '../../scripts.js';
import { DISCARD_IF_QUIET, FREE_BYTES, KEY_BYTES } from './scripts.js';

const MB = 1_048_576;
/** A job takes more room in the job store than in a state log, because it has headers and index entries there. */
const IMPORT_FACTOR = 2;

/** Rejects while the node of the queue's first partition is at `maxmemory`. */
export async function checkSpace({ reads, keys }: RedisContext, channel: string): Promise<void> {
  await reads.run(CHECK_MEMORY, [keys.partition(channel, 0).log], []);
}

/** Describes the memory that a move lacks. A user who may not run `INFO` notices only a Redis that is full already. */
export async function missingSpace(context: RedisContext, channel: string): Promise<string | undefined> {
  const free = await context.reads.run(FREE_BYTES, [context.keys.partition(channel, 0).log], []);
  if (typeof free !== 'number') {
    const isFull = await checkSpace(context, channel).then(() => false, isOutOfMemory);
    return isFull ? 'Redis must have free memory below its maxmemory' : undefined;
  }
  const needed = MB + (await bytesToCopy(context, channel));
  if (free >= needed) return undefined;
  return `Redis must have ${Math.ceil(needed / MB)} MB free below its maxmemory, and has ${Math.floor(free / MB)} MB`;
}

async function bytesToCopy({ reads, keys, channels }: RedisContext, channel: string): Promise<number> {
  const bytesOf = async (...names: string[]): Promise<number> => Number(await reads.run(KEY_BYTES, names, []));
  let bytes = IMPORT_FACTOR * (await bytesOf(keys.partition(channelFor(channel, 'jobs'), 0).log));
  for (const name of [channel, channelFor(channel, 'high')]) {
    const length = (await channels.lookup(name))?.partitions ?? 0;
    const partitions = Array.from({ length }, (_, index) => keys.partition(name, index));
    for (const each of await Promise.all(partitions.map(({ due, ids }) => bytesOf(due, ids)))) bytes += each;
  }
  return bytes;
}

/** The end offsets stay, so that a process that still follows these logs sees them as trimmed. */
export async function discardState(context: RedisContext, channel: string, quietMs: number): Promise<void> {
  const { reads, keys, channels } = context;
  if (channels.known(channel)?.isMoved !== true) return;
  const ifQuiet = async (suffix: string, step: 'check' | 'delete'): Promise<boolean> => {
    const { log, latest, tombstones } = keys.partition(`${channel}.${suffix}`, 0);
    return (await reads.run(DISCARD_IF_QUIET, [log, latest, tombstones], [quietMs, Number(step === 'delete')])) === 1;
  };
  // The list of snapshots goes first, because a reader fails on a listed snapshot that is missing from the state log.
  if ((await ifQuiet('tl-jobs', 'check')) && (await ifQuiet('tl-snapshots', 'delete')))
    await ifQuiet('tl-jobs', 'delete');
}
