import type { ClusterImage } from '@trunkline/kafka-client';

/**
 * Identifies a cluster by its id and its brokers' addresses. The id alone is not enough, because a container image or a
 * copied data directory gives one id to several clusters.
 */
export function storageId({ clusterId, brokers }: ClusterImage): string | undefined {
  const addresses = Array.from(brokers.values(), ({ host, port }) => `${host}:${port}`);
  return clusterId === undefined || addresses.length === 0 ? undefined : [clusterId, ...addresses.toSorted()].join(' ');
}
