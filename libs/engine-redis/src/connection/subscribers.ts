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
    return await ('nodes' in client ? absentInCluster(client, channels) : absentOnNode(client, channels));
  } catch {
    return [];
  }
}

/** A node counts only its own subscribers, so all are asked. */
async function absentInCluster(cluster: Cluster, channels: readonly string[]): Promise<readonly string[]> {
  const known = cluster.nodes('all');
  const absent = await absentOnNodes(known, channels);
  if (absent.length === 0) return absent;
  // ioredis does not notice a new or restarted replica, but another process may subscribe there.
  await promisify(cluster.refreshSlotsCache.bind(cluster))();
  const asked = new Set(known.map(addressOf));
  const discovered = cluster.nodes('all').filter((node) => !asked.has(addressOf(node)));
  return absentOnNodes(discovered, absent);
}

/** A node that accepts no connection is left out, because a dead one stays listed and would prevent every takeover. */
async function absentOnNodes(nodes: readonly Redis[], channels: readonly string[]): Promise<readonly string[]> {
  const responses = nodes.map((node) => {
    const wasConnected = node.status === 'ready';
    return absentOnNode(node, channels).catch((reason: unknown) => {
      if (wasConnected || asError(reason).name === 'ReplyError') throw reason;
      return channels;
    });
  });
  const lists = await Promise.all(responses);
  return channels.filter((channel) => lists.every((absent) => absent.includes(channel)));
}

async function absentOnNode(node: Redis, channels: readonly string[]): Promise<readonly string[]> {
  const counts = (await node.call('pubsub', ['numsub', ...channels])) as readonly unknown[];
  return channels.filter((_, index) => counts[2 * index + 1] === 0);
}

function addressOf({ options }: Redis): string {
  return `${options.host}:${options.port}`;
}
