import { ApiError } from '@trunkline/kernel';
import { INTERNAL_TOPICS } from '@trunkline/broker-metadata';
import { DeleteRecords, type DeleteRecordsResponse, errorCode } from '@trunkline/kafka-protocol';
import { clampedOffset } from '../../replica/clamped-offset.js';
import { PendingDeletion } from '../../replica/deletion.js';
import type { Purgatory } from '../../replica/purgatory.js';
import type { ReplicaManager } from '../../replica/replica-manager.js';
import { handler } from '../../server/handler.js';
import type { RequestContext } from '../../server/request-context.js';
import { partitionError } from '../../core/partition-error.js';
import { LARGE_ELEMENT_HEAP_BYTES } from '../../server/request-limits.js';

interface Dependencies {
  readonly replicas: ReplicaManager;
  readonly delayed: Purgatory;
}

type PartitionResult = DeleteRecordsResponse['topics'][number]['partitions'][number];

const NO_WATERMARK = -1;

/**
 * DeleteRecords (21), v0 to v2: advances a partition's log start offset. The change is durable when the response is
 * sent.
 *
 * Offset -1 means the high watermark. A higher or otherwise negative offset gets OFFSET_OUT_OF_RANGE, and one at or
 * below the log start succeeds without effect. Whole segments below the new start are deleted immediately, and a
 * partial one by retention. The response waits for all in-sync replicas to advance their start, and has the lowest.
 * After `timeout_ms` it is REQUEST_TIMED_OUT, and the replicas follow later.
 */
export const deleteRecords = handler<typeof DeleteRecords, Dependencies>({
  api: DeleteRecords,
  elementHeapBytes: LARGE_ELEMENT_HEAP_BYTES,
  async handle(request, components, context) {
    const requested = request.topics.filter(({ partitions }) => partitions.length > 0);
    const topics = requested.map(async ({ name, partitions }) => ({
      name,
      partitions: await Promise.all(
        partitions.map((params) => deleteOne(name, params, { components, context, timeoutMs: request.timeoutMs })),
      ),
    }));
    return { throttleTimeMs: 0, topics: await Promise.all(topics) };
  },
  failed: (request, error) => ({
    throttleTimeMs: 0,
    topics: request.topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex }) => errorResult(partitionIndex, error)),
    })),
  }),
});

interface RequestScope {
  readonly components: Dependencies;
  readonly context: RequestContext;
  readonly timeoutMs: number;
}

async function deleteOne(
  topic: string,
  { partitionIndex, offset }: { readonly partitionIndex: number; readonly offset: bigint },
  { components, context, timeoutMs }: RequestScope,
): Promise<PartitionResult> {
  try {
    const partition = components.replicas.mustFind(topic, partitionIndex);
    if (INTERNAL_TOPICS.has(topic)) {
      throw new ApiError('INVALID_TOPIC_EXCEPTION', `cannot delete records of the internal topic ${topic}`);
    }
    const start = await partition.deleteRecords(clampedOffset(offset));
    const pending = new PendingDeletion(partition, start);
    if (!pending.isDone) {
      if (!components.delayed.enter(pending, timeoutMs, context)) throw tooMany();
      await pending.settled();
    }
    return { partitionIndex, lowWatermark: partition.lowWatermark, errorCode: 0 };
  } catch (reason) {
    return errorResult(partitionIndex, partitionError(reason));
  }
}

function tooMany(): ApiError {
  return new ApiError('REQUEST_TIMED_OUT', 'too many requests are waiting on this connection or broker; retry later');
}

function errorResult(partitionIndex: number, error: ApiError): PartitionResult {
  return { partitionIndex, lowWatermark: NO_WATERMARK, errorCode: errorCode(error.code) };
}
