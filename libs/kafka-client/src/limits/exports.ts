import { DedupeProduce, RatePermit } from '@trunkline/kafka-protocol';
import type { Cluster } from '../cluster/cluster.js';
import { supportsExtension } from '../supports-extension.js';
import { SPEND_VERSION } from './permit-client.js';

export { type DedupeMessage, DedupeSender, type DedupeSenderDependencies } from './dedupe-sender.js';
export { PermitClient } from './permit-client.js';

/** Whether the brokers support `DedupeSender` and `PermitClient`. A broker supports both or neither. */
export function hasGlobalLimits(cluster: Cluster): Promise<boolean> {
  return supportsExtension(cluster, DedupeProduce);
}

/** Whether the brokers accept a rate permit request with `spend`. */
export function hasNamedLimits(cluster: Cluster): Promise<boolean> {
  return supportsExtension(cluster, RatePermit, { versionMin: SPEND_VERSION });
}
