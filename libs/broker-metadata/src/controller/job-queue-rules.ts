import { ApiError } from '@trunkline/kernel';
import { isJobQueue, JOB_STORE_CONFIG, JOB_STORE_FEATURE, marksJobQueue } from '../config/job-queues.js';
import type { ConfigsImage } from '../image/image.js';
import { CONFIG_RESOURCE_TYPES, type ConfigRecord, type MetadataRecord } from '../records.js';
import type { FeatureUpdate } from './feature-updates.js';
import { INTERNAL_TOPICS } from './topics/topic-name.js';

/** Returns the records that must precede a new topic with these configs. Throws INVALID_CONFIG for an internal queue. */
export function admitJobQueue(topic: string, configs: readonly ConfigRecord[]): MetadataRecord[] {
  if (!marksJobQueue(new Map(configs.map(({ name, value }) => [name, value ?? ''])))) return [];
  if (INTERNAL_TOPICS.has(topic)) throw new ApiError('INVALID_CONFIG', `The internal topic ${topic} cannot be a queue`);
  return [{ kind: 'feature-level', name: JOB_STORE_FEATURE, featureLevel: 1 }];
}

/**
 * Throws INVALID_CONFIG if the changes to an existing topic mark it as a queue, which would run its old records as
 * jobs, or drop the mark other than by an explicit `false`.
 */
export function checkJobQueueChange(changes: readonly ConfigRecord[], configs: ConfigsImage): void {
  const change = changes.find(({ name }) => name === JOB_STORE_CONFIG);
  if (change === undefined) return;
  const wasQueue = isJobQueue(configs, change.resourceName);
  if (!wasQueue && marksJobQueue(new Map([[change.name, change.value ?? '']]))) {
    throw new ApiError('INVALID_CONFIG', `${JOB_STORE_CONFIG} can be enabled only when a topic is created`);
  }
  if (wasQueue && change.value === null) {
    const remedy = 'set it to false to discard the state of its jobs';
    throw new ApiError('INVALID_CONFIG', `${JOB_STORE_CONFIG} cannot be deleted from a queue; ${remedy}`);
  }
}

/** Throws INVALID_UPDATE_VERSION if the updates would let a release without the job store join while a queue exists. */
export function checkJobStoreDowngrade(updates: readonly FeatureUpdate[], configs: ConfigsImage): void {
  if (!updates.some(({ feature, level }) => feature === JOB_STORE_FEATURE && level === 0)) return;
  const queue = configs.names(CONFIG_RESOURCE_TYPES.topic).find((topic) => isJobQueue(configs, topic));
  if (queue === undefined) return;
  const message = `topic ${queue} uses it; drain and delete the topics with ${JOB_STORE_CONFIG}=true first`;
  throw new ApiError('INVALID_UPDATE_VERSION', `Feature ${JOB_STORE_FEATURE} cannot be disabled: ${message}`);
}
