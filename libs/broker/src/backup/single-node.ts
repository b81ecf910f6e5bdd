import type { NodeId } from '@trunkline/kernel';
import {
  CONFIG_RESOURCE_TYPES,
  type ConfigRecord,
  LEADER_RECOVERY_STATES,
  type LoadedImage,
  type MetadataRecord,
  type PartitionRecord,
  RESERVED_DIRECTORIES,
  recordsOf,
} from '@trunkline/broker-metadata';

/** The configs of replica moves, which a restored node does not continue. */
const MOVE_CONFIG = /^(cordoned\.log\.dirs|(leader|follower)\.replication\.throttled\.(rate|replicas))$/;

/** Yields the snapshot of a cluster as if `nodeId` were its only node, and had every partition. */
export function* asSingleNode(image: LoadedImage, nodeId: NodeId): Generator<MetadataRecord, void, void> {
  for (const record of recordsOf(image)) {
    if (record.kind === 'partition') {
      yield onlyOn(record, nodeId);
    } else if (record.kind === 'register-broker') {
      if (record.brokerId === nodeId) yield { ...record, fenced: false, inControlledShutdown: false };
    } else if (record.kind === 'config') {
      if (appliesTo(record, nodeId)) yield record;
    } else if (record.kind !== 'register-controller') {
      yield record;
    }
  }
}

function onlyOn(partition: PartitionRecord, nodeId: NodeId): PartitionRecord {
  return {
    ...partition,
    leader: nodeId,
    leaderRecoveryState: LEADER_RECOVERY_STATES.recovered,
    replicas: [nodeId],
    isr: [nodeId],
    directories: [RESERVED_DIRECTORIES.unassigned],
    addingReplicas: [],
    removingReplicas: [],
    eligibleLeaderReplicas: [],
    lastKnownElr: [],
  };
}

function appliesTo({ resourceType, resourceName, name }: ConfigRecord, nodeId: NodeId): boolean {
  if (MOVE_CONFIG.test(name)) return false;
  return resourceType !== CONFIG_RESOURCE_TYPES.broker || ['', String(nodeId)].includes(resourceName);
}
