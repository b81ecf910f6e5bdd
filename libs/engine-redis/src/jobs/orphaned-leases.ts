import type { RedisContext } from '../context.js';
import { settlementArguments } from './arguments.js';
import type { HeldLeases } from './held-leases.js';
import { type JobPartition, stepsOf } from './job-partition.js';
import { readList } from './replies.js';

export interface OrphanSearch {
  readonly partition: JobPartition;
  readonly leases: HeldLeases;
  /** The pub/sub channel by which leases name the worker. */
  readonly workerChannel: string;
  /** The worker's claim that is in flight, if any. It resolves after its jobs were added to `leases`. */
  readonly currentClaim: () => Promise<unknown> | undefined;
}

/** Ends the leases that Redis has for a worker although it has settled them, and logs the loss. */
export async function endOrphans({ logger, settings }: RedisContext, search: OrphanSearch): Promise<void> {
  const { partition, leases } = search;
  const count = await leases.endOrphans(
    () => storedLeases(search),
    async (settlements) => {
      for (const step of stepsOf(settlements)) await partition.requestDurably('settle', settlementArguments(step));
    },
  );
  if (count === 0) return;
  const { channel } = partition.keys;
  logger.warn(
    `Redis at ${settings.where} probably lost data: it lacks the outcome of ${count} of this worker's jobs ` +
      `in queue ${channel}, so they may run again`,
    { channel, count },
  );
}

async function storedLeases({ partition, workerChannel, currentClaim }: OrphanSearch): Promise<number[]> {
  const tokens: number[] = [];
  let cursor: readonly number[] = [];
  do {
    const reader = await partition.request('leases_of', [workerChannel, ...cursor]);
    reader.count();
    tokens.push(...readList(reader, () => reader.integer()));
    cursor = readList(reader, () => reader.integer());
  } while (cursor.length > 0);
  // The list may include the leases of a claim whose response has not been handled yet.
  await currentClaim();
  return tokens;
}
