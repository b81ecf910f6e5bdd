import { promisify } from 'node:util';
import { untraced } from '@trunkline/platform';
import type { Cluster, Redis } from 'ioredis';
import type { Connection } from './connection.js';
import { addressOf } from './failed-primaries.js';

/** Whether a node has refused this client's connection. ioredis creates a new client for each attempt. */
const refusals = new WeakMap<Redis, boolean>();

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

async function absentOnNodes(nodes: readonly Redis[], channels: readonly string[]): Promise<readonly string[]> {
  const lists = await Promise.all(nodes.map((node) => absentOnListedNode(node, channels)));
  return channels.filter((channel) => lists.every((absent) => absent.includes(channel)));
}

/**
 * A dead node stays listed for a while, and would prevent every takeover. Only a refused connection shows that it is
 * dead: a timeout can also mean that this process was blocked, or that it alone cannot reach the node.
 */
async function absentOnListedNode(node: Redis, channels: readonly string[]): Promise<readonly string[]> {
  // ioredis rejects the command with a generic error, and only emits the cause.
  if (!refusals.has(node)) {
    refusals.set(node, false);
    node.on('error', ({ code }: NodeJS.ErrnoException) => refusals.set(node, code === 'ECONNREFUSED'));
  }
  try {
    return await absentOnNode(node, channels);
  } catch (reason) {
    if (refusals.get(node) === true) return channels;
    throw reason;
  }
}

async function absentOnNode(node: Redis, channels: readonly string[]): Promise<readonly string[]> {
  const counts = (await untraced(() => node.call('pubsub', ['numsub', ...channels]))) as readonly unknown[];
  return channels.filter((_, index) => counts[2 * index + 1] === 0);
}
