import { ApiError } from '@trunkline/kernel';
import { isJobQueue, JOB_MOVE_CONFIG, JOB_STORE_CONFIG, type MovedQueue, movedQueueOf } from '../config/job-queues.js';
import type { ConfigsImage, TopicImage } from '../image/image.js';
import { CONFIG_RESOURCE_TYPES, type ConfigRecord, type MetadataRecord } from '../records.js';
import { CONFIG_VALUE_BYTES_MAX } from './config-decisions.js';
import { admitJobQueue } from './job-queue-rules.js';

/**
 * Returns the records that advance a topic's move into the job store, or none if it is already that far. A move without
 * a start finishes the import. Throws INVALID_CONFIG if the topic cannot become a queue.
 */
export function decideQueueMove(
  { name, partitions }: TopicImage,
  start: Omit<MovedQueue, 'stage'> | undefined,
  configs: ConfigsImage,
): readonly MetadataRecord[] {
  if (start === undefined) {
    const moved = movedQueueOf(configs, name);
    return moved?.stage === 'importing' ? [moveRecord(name, { ...moved, stage: 'stored' })] : [];
  }
  // A partition that was added during the checks may have had workers.
  if (isJobQueue(configs, name) || start.starts.length !== partitions.length) return [];
  const mark = configRecord(name, JOB_STORE_CONFIG, 'true');
  return [...admitJobQueue(name, [mark]), moveRecord(name, { ...start, stage: 'importing' }), mark];
}

function moveRecord(topic: string, moved: MovedQueue): ConfigRecord {
  const value = JSON.stringify(moved);
  if (value.length <= CONFIG_VALUE_BYTES_MAX) return configRecord(topic, JOB_MOVE_CONFIG, value);
  throw new ApiError('INVALID_CONFIG', `Topic ${topic} has too many partitions to move into the job store`);
}

function configRecord(topic: string, name: string, value: string): ConfigRecord {
  return { kind: 'config', resourceType: CONFIG_RESOURCE_TYPES.topic, resourceName: topic, name, value };
}
