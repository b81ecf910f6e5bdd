import { coordinatorKeyOf } from '@trunkline/broker-coordinator';
import { ApiError } from '@trunkline/kernel';
import type { MetadataManager } from '@trunkline/broker-metadata';
import { ReadShareProgress, packRanges } from '@trunkline/kafka-protocol';
import type { BrokerConfig } from '../../config/broker-config.js';
import { errorFields } from '../../core/error-fields.js';
import { handler } from '../../server/handler.js';
import type { Shares } from '../../share/shares.js';

interface Dependencies {
  readonly config: BrokerConfig;
  readonly metadata: MetadataManager;
  readonly shares: Shares;
}

const NO_PROGRESS = { coordinatorId: -1, hasJournal: false, startOffset: -1, finished: packRanges([]), details: [] };

/** ReadShareProgress (30003), Trunkline's extension: the stored progress of a share partition. It changes nothing. */
export const readShareProgress = handler<typeof ReadShareProgress, Dependencies>({
  api: ReadShareProgress,
  async handle({ groupId, topic, partition }, { config, metadata, shares: { coordinator } }) {
    const topicId = metadata.image.topics.byName(topic)?.id;
    if (topicId === undefined) throw new ApiError('UNKNOWN_TOPIC_OR_PARTITION', 'the topic does not exist');
    const key = { groupId, topicId, partition };
    const coordinatorId = coordinator.coordinatorOf(coordinatorKeyOf(key));
    const empty = { ...errorFields(undefined), ...NO_PROGRESS };
    if (coordinatorId === undefined) return empty;
    if (coordinatorId >= 0 && coordinatorId !== config.nodeId) return { ...empty, coordinatorId };
    const { startOffset, records } = await coordinator.submit(key, { kind: 'summarize', listsRecords: true });
    return { ...empty, startOffset, ...records, finished: packRanges(records?.finished ?? []) };
  },
  failed: (_request, error) => ({ ...errorFields(error), ...NO_PROGRESS }),
});
