import { ApiError } from '@trunkline/kernel';
import { topicConfigText } from '../../config/effective.js';
import type { ConfigsImage, TopicImage } from '../../image/image.js';
import { CONFIG_RESOURCE_TYPES, type ConfigRecord, type PartitionChangeRecord } from '../../records.js';
import { MIN_ISR } from '../config-decisions.js';
import type { ReplicationState } from './partition-change-set.js';
import { witnessesNeeded } from './replica-logs.js';

/**
 * Throws INVALID_CONFIG if `changes` would raise min.insync.replicas while committed records have too few copies. An
 * election by comparing logs trusts the minimum, and would then choose a replica that lacks those records.
 *
 * @param accepted The earlier changes of the same request.
 */
export function checkMinIsrChange(
  { topics, configs, statics }: ReplicationState,
  accepted: readonly ConfigRecord[],
  changes: readonly ConfigRecord[],
): void {
  const change = changes.find(isMinIsr);
  if (change === undefined) return;
  const changed = withChanges(configs, [...accepted.filter(isMinIsr), change]);
  const isOneTopic = change.resourceType === CONFIG_RESOURCE_TYPES.topic;
  for (const { name, partitions } of isOneTopic ? [topics.byName(change.resourceName)!] : topics) {
    const before = Number(topicConfigText(configs, statics, name, MIN_ISR));
    const after = Number(topicConfigText(changed, statics, name, MIN_ISR));
    if (after <= before) continue;
    for (const { index, replicas, addingReplicas, isr, elr } of partitions) {
      // A reassignment may be cancelled, and completes only when the added replicas are in sync.
      const established = replicas.filter((id) => !addingReplicas.includes(id));
      const complete = established.filter((id) => isr.includes(id) || elr.includes(id)).length;
      const copies = Math.max(before, complete);
      if (witnessesNeeded(established.length, after) >= witnessesNeeded(established.length, copies)) continue;
      throw new ApiError(
        'INVALID_CONFIG',
        `${MIN_ISR} cannot be raised to ${after} while ${name}-${index} has ${isr.length} of ${replicas.length} ` +
          'replicas in sync; start its other replicas, and retry when they have caught up',
      );
    }
  }
}

function isMinIsr({ name }: ConfigRecord): boolean {
  return name === MIN_ISR;
}

function withChanges(configs: ConfigsImage, changes: readonly ConfigRecord[]): ConfigsImage {
  return {
    names: (type) => configs.names(type),
    of: (type, name) => {
      const change = changes.find(({ resourceType, resourceName }) => resourceType === type && resourceName === name);
      if (change === undefined) return configs.of(type, name);
      const after = new Map(configs.of(type, name));
      if (change.value === null) after.delete(change.name);
      else after.set(change.name, change.value);
      return after;
    },
  };
}

/** Forgets the crashed replicas of the partitions that have a leader, which may commit without them under a new minimum. */
export function clearLastKnownElrs({ id: topicId, partitions }: TopicImage): readonly PartitionChangeRecord[] {
  return partitions
    .filter(({ isr, lastKnownElr }) => isr.length > 0 && lastKnownElr.length > 0)
    .map(({ index }) => ({ kind: 'partition-change', topicId, partitionId: index, lastKnownElr: [] }));
}
