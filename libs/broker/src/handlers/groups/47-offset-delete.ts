import type { DeleteOffsetsAnswer } from '@trunkline/broker-coordinator';
import type { MetadataManager } from '@trunkline/broker-metadata';
import {
  OffsetDelete,
  type OffsetDeleteRequest,
  type OffsetDeleteResponse,
  errorCode,
} from '@trunkline/kafka-protocol';
import type { GroupCoordinator } from '../../groups/group-coordinator.js';
import { handler } from '../../server/handler.js';
import { requireGroupId } from './group-request.js';

interface Dependencies {
  readonly metadata: MetadataManager;
  readonly groups: GroupCoordinator;
}

/**
 * OffsetDelete (47), v0: deletes the committed offsets of individual partitions (KIP-496).
 *
 * Per-partition errors are UNKNOWN_TOPIC_OR_PARTITION and GROUP_SUBSCRIBED_TO_TOPIC. Top-level errors are
 * INVALID_GROUP_ID, GROUP_ID_NOT_FOUND and NON_EMPTY_GROUP (for members that are not consumers). Results are in request
 * order, whereas Kafka lists failed partitions first.
 */
export const offsetDelete = handler<typeof OffsetDelete, Dependencies>({
  api: OffsetDelete,
  async handle(request, components) {
    const { groupId } = request;
    requireGroupId(groupId);
    const { image } = components.metadata;
    const isKnown = (topic: string, partition: number): boolean =>
      image.topics.byName(topic)?.partitions[partition] !== undefined;
    const partitions = request.topics.flatMap(({ name, partitions: wanted }) =>
      wanted.map(({ partitionIndex }) => ({ topic: name, partition: partitionIndex })),
    );
    const known = partitions.filter(({ topic, partition }) => isKnown(topic, partition));
    const response = await components.groups.shardOf(groupId).submit<DeleteOffsetsAnswer>((reply) => ({
      kind: 'delete-offsets',
      request: { groupId, partitions: known },
      reply,
    }));
    if (response.error !== 'NONE') return { errorCode: errorCode(response.error), throttleTimeMs: 0, topics: [] };
    const errors = response.partitions.values();
    const codeOf = (topic: string, partition: number): number =>
      errorCode(isKnown(topic, partition) ? (errors.next().value ?? 'NONE') : 'UNKNOWN_TOPIC_OR_PARTITION');
    return { errorCode: 0, throttleTimeMs: 0, topics: topicsOf(request, codeOf) };
  },
  failed: (_request, error) => ({ errorCode: errorCode(error.code), throttleTimeMs: 0, topics: [] }),
});

function topicsOf(
  { topics }: OffsetDeleteRequest,
  codeOf: (topic: string, partition: number) => number,
): OffsetDeleteResponse['topics'] {
  return topics.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode: codeOf(name, partitionIndex) })),
  }));
}
