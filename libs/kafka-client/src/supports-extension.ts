import type { AnyApi } from '@trunkline/kafka-protocol';
import type { Cluster, RequestOptions } from './cluster/cluster.js';
import { KafkaError } from './error.js';

/**
 * Whether every broker in the metadata that can be reached serves one of Trunkline's extension APIs. False on Apache
 * Kafka, and during a rolling upgrade from a release without it. Rejects if no broker can be reached.
 */
export async function supportsExtension(cluster: Cluster, api: AnyApi, options?: RequestOptions): Promise<boolean> {
  const serves = (nodeId: number | undefined, limits: RequestOptions | undefined): Promise<boolean> =>
    cluster.versionOf(nodeId, api, limits).then(
      () => true,
      (reason: unknown) => {
        if (reason instanceof KafkaError && reason.is('UNSUPPORTED_BROKER')) return false;
        if (nodeId === undefined) throw reason;
        return true;
      },
    );
  if (!(await serves(undefined, options))) return false;
  const limits = { ...options, timeoutMs: OTHER_BROKERS_TIMEOUT_MS };
  const results = await Promise.all(Array.from(cluster.image.brokers.keys(), (nodeId) => serves(nodeId, limits)));
  return !results.includes(false);
}

/** A broker that is down must not delay the caller's start for long. */
const OTHER_BROKERS_TIMEOUT_MS = 2_000;
