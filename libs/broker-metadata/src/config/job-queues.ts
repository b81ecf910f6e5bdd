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

/**
 * Holds the {@link MovedQueue} of a queue that was a plain topic, as JSON. It has no definition, so clients can neither
 * set nor describe it, and tools that copy a topic's configs leave it out.
 */
export const JOB_MOVE_CONFIG = 'trunkline.job.store.move';

/** The end of a partition's log when its topic became a queue. */
export interface QueueStart {
  readonly offset: number;
  readonly leaderEpoch: number;
}

/** How a plain topic became a queue. */
export interface MovedQueue {
  readonly stage: 'importing' | 'stored';
  /** Lets the request that moved the topic be repeated. */
  readonly attemptId: string;
  /** By partition. Earlier records are not jobs. A partition that was added later has none. */
  readonly starts: readonly QueueStart[];
}

/** Returns undefined for a plain topic, and for one that was created as a queue. */
export function movedQueueOf(configs: ConfigsImage, topic: string): MovedQueue | undefined {
  const text = configs.of(CONFIG_RESOURCE_TYPES.topic, topic).get(JOB_MOVE_CONFIG);
  return text === undefined || !isJobQueue(configs, topic) ? undefined : (JSON.parse(text) as MovedQueue);
}
