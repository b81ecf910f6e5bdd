import { EndTxn } from '@trunkline/kafka-protocol';
import type { Cluster } from '../cluster/cluster.js';
import { KafkaError } from '../error.js';

/** Whether the brokers support transactions. Rejects like `versionOf` if no broker is reachable. */
export async function hasTransactions(cluster: Cluster): Promise<boolean> {
  try {
    await cluster.versionOf(undefined, EndTxn);
    return true;
  } catch (reason) {
    if (reason instanceof KafkaError && reason.code === 'UNSUPPORTED_BROKER') return false;
    throw reason;
  }
}
