/** The replicas that a cluster gives a topic by default, if it has that many brokers. */
export const CLUSTER_REPLICAS = 3;

/** The default of a setting on a cluster node, if it differs from a single node's. */
export function clusterDefault(name: string, voters: number): string | undefined {
  if (voters === 0) return undefined;
  switch (name) {
    case 'default.replication.factor':
    case 'offsets.topic.replication.factor':
    case 'transaction.state.log.replication.factor':
    case 'share.coordinator.state.topic.replication.factor':
      return String(CLUSTER_REPLICAS);
    default:
      return undefined;
  }
}

/**
 * The min.insync.replicas that a new cluster stores. Unlike a replication factor, it is never computed afterwards,
 * because nodes of different releases or with different settings must agree on it.
 */
export function initialMinIsr(voters: number, values: ReadonlyMap<string, string>): string {
  // A lower factor keeps Kafka's default: with a factor of 2, a minimum of 2 would block writes at every restart.
  const factor = Number(values.get('default.replication.factor') ?? CLUSTER_REPLICAS);
  const isReplicated = voters >= CLUSTER_REPLICAS && factor >= CLUSTER_REPLICAS;
  return values.get('min.insync.replicas') ?? (isReplicated ? '2' : '1');
}
