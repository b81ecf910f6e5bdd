import { DedupeProduce } from '@trunkline/kafka-protocol';
import type { Cluster } from '../cluster/cluster.js';
import { supportsExtension } from '../supports-extension.js';

export { type DedupeMessage, DedupeSender, type DedupeSenderDependencies } from './dedupe-sender.js';
export { PermitClient } from './permit-client.js';

/** Whether the brokers support `DedupeSender` and `PermitClient`. A broker supports both or neither. */
export function hasGlobalLimits(cluster: Cluster): Promise<boolean> {
  return supportsExtension(cluster, DedupeProduce);
}
