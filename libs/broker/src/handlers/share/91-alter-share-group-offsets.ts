import type { ConvertedOffset } from '@trunkline/broker-coordinator';
import { ApiError, type Uuid, ZERO_UUID } from '@trunkline/kernel';
import type { MetadataImage, MetadataManager } from '@trunkline/broker-metadata';
import { AlterShareGroupOffsets, type AlterShareGroupOffsetsRequest } from '@trunkline/kafka-protocol';
import { handler } from '../../server/handler.js';
import { LARGE_ELEMENT_HEAP_BYTES } from '../../server/request-limits.js';
import { requireShareGroups } from '../../share/share-group-settings.js';
import type { Shares } from '../../share/shares.js';
import { requireGroupId } from '../groups/group-request.js';
import { errorFields } from '../../core/error-fields.js';

interface Dependencies {
  readonly metadata: MetadataManager;
  readonly shares: Shares;
}

/** The default of offset.metadata.max.bytes. */
const METADATA_LENGTH_MAX = 4_096;

/**
 * AlterShareGroupOffsets (91), v0: sets the start offsets of a share group that has no members, and discards the
 * delivery state of those partitions. A group that does not exist is created.
 *
 * With `trunklineConvertTo`, it changes the group's type instead. The offsets are then those of the classic group.
 */
export const alterShareGroupOffsets = handler<typeof AlterShareGroupOffsets, Dependencies>({
  api: AlterShareGroupOffsets,
  elementHeapBytes: LARGE_ELEMENT_HEAP_BYTES,
  async handle({ groupId, topics, trunklineConvertTo, trunklineKeepState }, { metadata: { image }, shares }) {
    requireShareGroups(image);
    requireGroupId(groupId);
    if (trunklineConvertTo !== '') {
      if (trunklineConvertTo !== 'classic') throw new ApiError('INVALID_REQUEST', 'a group can only become "classic"');
      await shares.groupState.convertToClassic(groupId, commitsOf(topics, image), trunklineKeepState);
      return { throttleTimeMs: 0, errorCode: 0, responses: [] };
    }
    const wanted = new Map<Uuid, { readonly topicName: string; readonly offsets: Map<number, number> }>();
    for (const { topicName, partitions } of topics) {
      const topic = image.topics.byName(topicName);
      if (topic === undefined) continue;
      const { offsets } = wanted.getOrInsert(topic.id, { topicName, offsets: new Map() });
      for (const { partitionIndex, startOffset } of partitions) {
        if (topic.partitions[partitionIndex] !== undefined) offsets.set(partitionIndex, Number(startOffset));
      }
    }
    const outcomes = await shares.groupState.reset(
      groupId,
      Array.from(wanted, ([topicId, { topicName, offsets }]) => ({
        topicId,
        topicName,
        partitions: [...offsets.keys()],
      })),
      ({ topicId, partition }) => wanted.get(topicId)!.offsets.get(partition)!,
    );
    const errors = new Map(outcomes.map(({ topicId, partition, error }) => [`${topicId}:${partition}`, error]));
    const unknown = new ApiError('UNKNOWN_TOPIC_OR_PARTITION', 'the topic or partition does not exist');
    const responses = topics.map(({ topicName, partitions }) => {
      const topicId = image.topics.byName(topicName)?.id ?? ZERO_UUID;
      const results = partitions.map(({ partitionIndex }) => {
        const id = `${topicId}:${partitionIndex}`;
        return { partitionIndex, ...errorFields(errors.has(id) ? errors.get(id) : unknown) };
      });
      return { topicName, topicId, partitions: results };
    });
    return { throttleTimeMs: 0, errorCode: 0, responses };
  },
  failed: (_request, error) => ({ throttleTimeMs: 0, ...errorFields(error), responses: [] }),
});

/** Returns one commit for each listed partition that exists. */
function commitsOf(topics: AlterShareGroupOffsetsRequest['topics'], image: MetadataImage): ConvertedOffset[] {
  const commits = new Map<string, ConvertedOffset>();
  for (const { topicName, partitions } of topics) {
    const topic = image.topics.byName(topicName);
    for (const { partitionIndex: partition, startOffset: offset, trunklineMetadata: metadata } of partitions) {
      if (topic?.partitions[partition] === undefined) continue;
      if (metadata.length > METADATA_LENGTH_MAX) {
        throw new ApiError('OFFSET_METADATA_TOO_LARGE', `the metadata exceeds ${METADATA_LENGTH_MAX} characters`);
      }
      commits.set(`${topic.id}:${partition}`, { topicId: topic.id, topicName, partition, offset, metadata });
    }
  }
  return [...commits.values()];
}
