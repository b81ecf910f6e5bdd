import { ApiError, type NodeId } from '@trunkline/kernel';
import { listOf } from '../../config/value.js';
import type { ConfigMap, ConfigResource, ConfigsImage } from '../../image/image.js';
import { CONFIG_RESOURCE_TYPES } from '../../records.js';

export const CORDONED_DIRS = 'cordoned.log.dirs';
export const ALL_DIRS = '*';

/**
 * Whether a broker accepts no new replicas (KIP-1066). Kafka's brokers report their cordoned directories in heartbeats.
 * Here only whole brokers are cordoned, so the controller reads the dynamic config itself.
 */
export function isCordoned(configs: ConfigsImage, id: NodeId): boolean {
  return listOf(configs.of(CONFIG_RESOURCE_TYPES.broker, String(id)).get(CORDONED_DIRS) ?? '').includes(ALL_DIRS);
}

/** Throws INVALID_REQUEST for a cordon that would have no effect. */
export function checkCordon({ name }: ConfigResource, configs: ConfigMap): void {
  const dirs = listOf(configs.get(CORDONED_DIRS) ?? '');
  if (dirs.length === 0) return;
  if (name === '') throw new ApiError('INVALID_REQUEST', `${CORDONED_DIRS} can only be set for one broker`);
  if (dirs.some((dir) => dir !== ALL_DIRS)) {
    throw new ApiError(
      'INVALID_REQUEST',
      `${CORDONED_DIRS} must be ${ALL_DIRS} or empty; single directories cannot be cordoned`,
    );
  }
}
