import { type ApiError, ZERO_UUID } from '@trunkline/kernel';
import type { CommitAnswer } from '@trunkline/broker-coordinator';
import type { MetadataImage, TopicImage, MetadataManager } from '@trunkline/broker-metadata';
import {
  OffsetCommit,
  type OffsetCommitRequest,
  type OffsetCommitResponse,
  errorCode,
} from '@trunkline/kafka-protocol';
import type { GroupCoordinator } from '../../groups/group-coordinator.js';
import { fenceQueueReader } from '../../groups/workers-group.js';
import { handler } from '../../server/handler.js';
import { knownOffsets } from './known-offsets.js';

interface Dependencies {
  readonly metadata: MetadataManager;
  readonly groups: GroupCoordinator;
}

/** From this version on, a stale epoch and an unknown group have different errors (KIP-848). */
const MEMBER_EPOCH_SINCE = 9;
/** From this version on, topics are identified by id. */
const TOPIC_ID_SINCE = 10;

type TopicRequest = OffsetCommitRequest['topics'][number];

/**
 * OffsetCommit (8), v2 to v10: stores a group's offsets, and responds once they are in the log.
 *
 * Per-partition errors are UNKNOWN_TOPIC_OR_PARTITION (UNKNOWN_TOPIC_ID from v10) and OFFSET_METADATA_TOO_LARGE. A
 * member or generation error is reported for every partition. An unknown group with a generation gets
 * ILLEGAL_GENERATION up to v8 and GROUP_ID_NOT_FOUND from v9. The offset, metadata and leader epoch (v6+) are stored
 * unchanged; the offset is not validated.
 */
export const offsetCommit = handler<typeof OffsetCommit, Dependencies>({
  api: OffsetCommit,
  async handle(request, components, { apiVersion }) {
    const { image } = components.metadata;
    const topics = request.topics.map((topic) => ({ topic, known: topicOf(image, topic, apiVersion) }));
    const offsets = topics.flatMap(({ topic, known }) => knownOffsets(topic.partitions, known));
    if (request.memberId !== '') fenceQueueReader(request.groupId, image, () => offsets.map(({ topic }) => topic));
    const response = offsets.length === 0 ? NOTHING_KNOWN : await commit();
    const errors = response.offsets.values();
    const codeOf = ({ known }: (typeof topics)[number], partition: number): number => {
      if (known === undefined && apiVersion >= TOPIC_ID_SINCE) return errorCode('UNKNOWN_TOPIC_ID');
      if (known?.partitions[partition] === undefined) return errorCode('UNKNOWN_TOPIC_OR_PARTITION');
      return errorCode(response.error === 'NONE' ? (errors.next().value ?? 'NONE') : response.error);
    };
    return {
      topics: topics.map((each) => respond(each.topic, (partition) => codeOf(each, partition))),
    };

    function commit(): Promise<CommitAnswer> {
      const { groupId, generationIdOrMemberEpoch, memberId, groupInstanceId, retentionTimeMs } = request;
      const committing = {
        groupId,
        generation: generationIdOrMemberEpoch,
        memberId,
        instanceId: groupInstanceId,
        unknownGroup:
          apiVersion >= MEMBER_EPOCH_SINCE ? ('GROUP_ID_NOT_FOUND' as const) : ('ILLEGAL_GENERATION' as const),
        retentionMs: Number(retentionTimeMs),
        offsets,
      };
      return components.groups.shardOf(groupId).submit((reply) => ({ kind: 'commit', request: committing, reply }));
    }
  },
  failed: (request, error: ApiError) => ({
    topics: request.topics.map((topic) => respond(topic, () => errorCode(error.code))),
  }),
});

const NOTHING_KNOWN: CommitAnswer = { error: 'NONE', offsets: [] };

function topicOf(image: MetadataImage, { name, topicId }: TopicRequest, apiVersion: number): TopicImage | undefined {
  if (apiVersion < TOPIC_ID_SINCE) return image.topics.byName(name);
  return topicId === ZERO_UUID ? undefined : image.topics.byId(topicId);
}

function respond(
  { name, topicId, partitions }: TopicRequest,
  codeOf: (partition: number) => number,
): OffsetCommitResponse['topics'][number] {
  return {
    name,
    topicId,
    partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode: codeOf(partitionIndex) })),
  };
}
