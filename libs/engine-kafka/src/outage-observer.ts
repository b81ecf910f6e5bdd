import type { OutageLog } from '@trunkline/bus/engine';
import type { ClientObserver, ClusterImage } from '@trunkline/client';
import { asTrunklineError } from './errors.js';

/**
 * Reports the client's connection attempts to an outage log. A closed connection alone is not an outage, because
 * brokers close idle ones. Bootstrap addresses have no node ID yet; `start` reports their failure itself.
 */
export function outageObserver(outages: OutageLog, image: () => ClusterImage): ClientObserver {
  // The name is kept for the whole outage, because a broker may come back at another address.
  const unreachable = new Map<number, string>();
  return {
    connectFailed: (nodeId, _connection, reason) => {
      const broker = image().brokers.get(nodeId);
      if (broker === undefined || unreachable.has(nodeId)) return;
      const name = `broker ${nodeId} at ${broker.host}:${broker.port}`;
      unreachable.set(nodeId, name);
      outages.unreachable(name, asTrunklineError(reason).detail);
    },
    connected: (nodeId) => {
      const name = unreachable.get(nodeId);
      unreachable.delete(nodeId);
      if (name !== undefined) outages.reachable(name);
    },
  };
}
