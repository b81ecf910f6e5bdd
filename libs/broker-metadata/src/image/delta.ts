import type { NodeId } from '@trunkline/kernel';
import type { ConfigResource, TopicImage } from './image.js';

/** An existing topic that has new or changed partitions. */
export interface TopicChange {
  readonly before: TopicImage;
  readonly after: TopicImage;
  /** Indexes of partitions that are new or differ, ascending. */
  readonly partitions: readonly number[];
}

/**
 * The difference between two images. A listener's first delta contains the entire image.
 *
 * A topic that was deleted and recreated under the same name is in both `deletedTopics` and `createdTopics`. Process
 * the deletion first.
 */
export interface MetadataDelta {
  readonly createdTopics: readonly TopicImage[];
  readonly deletedTopics: readonly TopicImage[];
  readonly changedTopics: readonly TopicChange[];
  /** The resources whose configs changed. This includes new topics, but not deleted ones. */
  readonly changedConfigs: readonly ConfigResource[];
  /** The brokers that were registered, unregistered or changed. */
  readonly changedBrokers: readonly NodeId[];
}
