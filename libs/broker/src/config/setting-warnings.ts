import type { ClusterConfig } from './cluster.js';

/** What the operator should know about settings that were accepted and are ignored. */
export function settingWarnings(
  ignored: ReadonlySet<string>,
  cluster: ClusterConfig,
  bootstrapServers: readonly string[],
): readonly string[] {
  if (ignored.size === 0) return [];
  const warnings = [`these settings have no effect on this broker: ${[...ignored].join(', ')}`];
  // Nodes that Kafka would join into one cluster would each accept writes on their own.
  if (cluster.isAlone && (bootstrapServers.length > 1 || ignored.has('zookeeper.connect'))) {
    warnings.push('this node runs as a cluster of one; to join other nodes, set controller.quorum.voters');
  }
  return warnings;
}
