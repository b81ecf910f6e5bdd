import type { Connection } from './connection.js';

/**
 * Returns the pub/sub channels that have no subscriber. A cluster node counts only its own subscribers, so all are asked.
 * The result is empty if any node cannot tell.
 */
export async function withoutSubscriber(
  { client }: Connection,
  channels: readonly string[],
): Promise<readonly string[]> {
  if (channels.length === 0) return channels;
  try {
    const nodes = 'nodes' in client ? client.nodes('all') : [client];
    const replies = await Promise.all(nodes.map((node) => node.call('pubsub', ['numsub', ...channels])));
    return channels.filter((_, index) => replies.every((reply) => (reply as unknown[])[2 * index + 1] === 0));
  } catch {
    return [];
  }
}
