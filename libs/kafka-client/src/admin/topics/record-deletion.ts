import { DeleteRecords } from '@trunkline/kafka-protocol';
import type { TopicPartition } from '../../topic-partition.js';
import { requireInteger } from '../admin-options.js';
import type { AdminCall } from '../core/admin-call.js';
import { PARTITION, byTopic, lookup, toTopicPartition } from '../core/keys.js';
import { toSafeInteger } from '../core/numbers.js';
import type { Outcomes } from '../core/outcome.js';
import { execute } from '../core/execute.js';
import { toLeaders } from '../core/routes.js';

/** The new start of a partition. */
export interface RecordsBefore extends TopicPartition {
  /** Records below this offset are deleted. `all` deletes up to the high watermark. */
  readonly before: number | 'all';
}

export interface DeletedRecords {
  /** The partition's new first offset [low watermark]. */
  readonly logStartOffset: number;
}

const HIGH_WATERMARK = -1;

/** Deletes records below an offset. Each leader responds once its in-sync replicas have deleted them too. */
export function deleteRecords(
  call: AdminCall,
  before: readonly RecordsBefore[],
): Promise<Outcomes<TopicPartition, DeletedRecords>> {
  const endOf = lookup(PARTITION, before, ({ before: end }) =>
    end === 'all' ? HIGH_WATERMARK : requireInteger(end, 'the offset', 0, Number.MAX_SAFE_INTEGER),
  );
  return execute<TopicPartition, DeletedRecords>(call, {
    kind: PARTITION,
    waitsForTopics: true,
    keys: before.map(toTopicPartition),
    route: toLeaders(call),
    request: async ({ target, keys }, tracker) => {
      const topics = byTopic(keys).map(({ topic, partitions }) => ({
        name: topic,
        partitions: partitions.map((key) => ({ partitionIndex: key.partition, offset: endOf(key) })),
      }));
      const { body } = await call.request(target, DeleteRecords, { topics, timeoutMs: call.requestTimeoutMs });
      for (const { name, partitions } of body.topics) {
        for (const { partitionIndex, errorCode, lowWatermark } of partitions) {
          tracker.complete({ topic: name, partition: partitionIndex }, errorCode, null, () => ({
            logStartOffset: toSafeInteger(lowWatermark, 'the low watermark'),
          }));
        }
      }
    },
  });
}
