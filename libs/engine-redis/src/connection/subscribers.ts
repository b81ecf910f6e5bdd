import { promisify } from 'node:util';
import { asError } from '@trunkline/kernel';
import type { Cluster, Redis } from 'ioredis';
import type { Connection } from './connection.js';

/** Returns the pub/sub channels that have no subscriber. The result is empty if Redis cannot tell. */
export async function withoutSubscriber(
  { client }: Connection,
  channels: readonly string[],
): Promise<readonly string[]> {
  if (channels.length === 0) return channels;
  try {
    if (!('nodes' in client)) return await absentOnNode(client, channels);
    const absent = await absentOnKnownNodes(client, channels);
    if (absent.length === 0) return absent;
    // ioredis learns of a new or restarted replica only when a slot moves, but another process may subscribe there.
    await promisify(client.refreshSlotsCache.bind(client))();
    return await absentOnKnownNodes(client, absent);
  } catch {
    return [];
  }
}

/** A node counts only its own subscribers. An unreachable replica is left out, so that it cannot prevent takeovers. */
async function absentOnKnownNodes(cluster: Cluster, channels: readonly string[]): Promise<readonly string[]> {
  const replicas = cluster.nodes('slave');
  const responses = cluster.nodes('all').map((node) =>
    absentOnNode(node, channels).catch((reason: unknown) => {
      if (asError(reason).name === 'ReplyError' || !replicas.includes(node)) throw reason;
      return channels;
    }),
  );
  const lists = await Promise.all(responses);
  return channels.filter((channel) => lists.every((absent) => absent.includes(channel)));
}

async function absentOnNode(node: Redis, channels: readonly string[]): Promise<readonly string[]> {
  const counts = (await node.call('pubsub', ['numsub', ...channels])) as readonly unknown[];
  return channels.filter((_, index) => counts[2 * index + 1] === 0);
}
