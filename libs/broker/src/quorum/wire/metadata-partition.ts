import type { Uuid } from '@trunkline/kernel';
import { METADATA_TOPIC } from '@trunkline/broker-metadata';
import type { FetchRequest } from '@trunkline/kafka-protocol';

/** The fixed topic id of `__cluster_metadata` in Kafka. */
export const METADATA_TOPIC_ID = 'AAAAAAAAAAAAAAAAAAAAAQ' as Uuid;

export const isNamedMetadata = ({ topicName }: { readonly topicName: string }): boolean => topicName === METADATA_TOPIC;

/** Whether a fetch is for the metadata log. */
export function isMetadataFetch({ topics }: FetchRequest): boolean {
  return topics.length === 1 && topics[0]!.topicId === METADATA_TOPIC_ID;
}
