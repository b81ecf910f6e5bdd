import type { ConfigMap, ConfigsImage } from '../image/image.js';
import { CONFIG_RESOURCE_TYPES } from '../records.js';

/** The topic config that marks a queue of the job store, with the value `true`. It is set when the topic is created. */
export const JOB_STORE_CONFIG = 'trunkline.job.store';

/** Finalized with a cluster's first queue. From then on, a release without the job store cannot join. */
export const JOB_STORE_FEATURE = 'trunkline.job.store.version';

/** Whether a topic is a queue of the job store. */
export function isJobQueue(configs: ConfigsImage, topic: string): boolean {
  return marksJobQueue(configs.of(CONFIG_RESOURCE_TYPES.topic, topic));
}

/** Whether these are the configs of a queue of the job store. */
export function marksJobQueue(configs: ConfigMap): boolean {
  return configs.get(JOB_STORE_CONFIG)?.trim().toLowerCase() === 'true';
}
