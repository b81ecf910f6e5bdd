import type { Clock } from '@trunkline/kernel';
import type { MetadataManager } from '@trunkline/broker-metadata';
import { CreatePartitions, type ResponseOf } from '@trunkline/kafka-protocol';
import { handler } from '../../server/handler.js';
import { adminError } from '../admin-error.js';
import { withTimeout } from '../../core/with-timeout.js';
import { CHANGED_MAX, requireAtMost } from './request-size.js';
import { SMALL_ELEMENT_HEAP_BYTES } from '../../server/request-limits.js';

interface Dependencies {
  readonly clock: Clock;
  readonly metadata: MetadataManager;
}

const THROTTLED_FROM = 3;

/**
 * CreatePartitions (37), v0 to v3: adds partitions to each topic independently, and responds once they are usable on
 * this broker.
 *
 * A duplicated name gets one INVALID_REQUEST. Internal topics get INVALID_PARTITIONS, because more partitions would
 * change the coordinator of every group; Kafka allows it.
 */
export const createPartitions = handler<typeof CreatePartitions, Dependencies>({
  api: CreatePartitions,
  elementHeapBytes: SMALL_ELEMENT_HEAP_BYTES,
  handle: async ({ topics, timeoutMs, validateOnly }, { metadata, clock }, { apiVersion }) => {
    requireAtMost(topics.length, CHANGED_MAX);
    const wanted = topics.map(({ name, count, assignments }) => ({
      name,
      partitionCount: count,
      assignments: assignments?.map(({ brokerIds }) => brokerIds),
    }));
    const work = metadata.submit((controller) => controller.createPartitions(wanted, { validateOnly }));
    const outcomes = new Map((await withTimeout(clock, timeoutMs, work)).map(({ name, error }) => [name, error]));
    const names = [...new Set(topics.map(({ name }) => name))];
    const results = names.map((name) => ({ name, ...adminError(outcomes.get(name), apiVersion, THROTTLED_FROM) }));
    return { throttleTimeMs: 0, results };
  },
  failed: ({ topics }, error, { apiVersion }): ResponseOf<typeof CreatePartitions> => ({
    throttleTimeMs: 0,
    results: topics.map(({ name }) => ({ name, ...adminError(error, apiVersion, THROTTLED_FROM) })),
  }),
});
