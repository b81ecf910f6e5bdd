import { ApiError, type Uuid, ZERO_UUID } from '@trunkline/kernel';
import type { MetadataManager } from '@trunkline/broker-metadata';
import { DeleteShareGroupOffsets } from '@trunkline/kafka-protocol';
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

/**
 * DeleteShareGroupOffsets (92), v0: deletes the state of topics in a share group that has no members. A topic without
 * state gets UNKNOWN_TOPIC_OR_PARTITION.
 */
export const deleteShareGroupOffsets = handler<typeof DeleteShareGroupOffsets, Dependencies>({
  api: DeleteShareGroupOffsets,
  elementHeapBytes: LARGE_ELEMENT_HEAP_BYTES,
  async handle({ groupId, topics }, { metadata: { image }, shares }) {
    requireShareGroups(image);
    requireGroupId(groupId);
    const named = topics.map(({ topicName }) => ({
      topicName,
      topicId: image.topics.byName(topicName)?.id ?? ZERO_UUID,
    }));
    const errors = new Map<Uuid, ApiError | undefined>();
    for (const { topicId, error } of await shares.groupState.deleteTopics(
      groupId,
      named.map((topic) => topic.topicId),
    )) {
      errors.set(topicId, errors.get(topicId) ?? error);
    }
    const unknown = new ApiError('UNKNOWN_TOPIC_OR_PARTITION', 'the share group has no offsets for this topic');
    const responses = named.map((topic) =>
      errors.has(topic.topicId)
        ? { ...topic, ...errorFields(errors.get(topic.topicId)) }
        : { ...topic, topicId: ZERO_UUID, ...errorFields(unknown) },
    );
    return { throttleTimeMs: 0, errorCode: 0, responses };
  },
  failed: (_request, error) => ({ throttleTimeMs: 0, ...errorFields(error), responses: [] }),
});
