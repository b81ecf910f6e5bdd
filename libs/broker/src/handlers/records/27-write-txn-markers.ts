import { ApiError } from '@trunkline/kernel';
import { errorCode, WriteTxnMarkers, type WriteTxnMarkersRequest } from '@trunkline/kafka-protocol';
import type { MarkerWriter } from '../../replica/transactions/marker-writer.js';
import type { TransactionMarker } from '../../replica/transactions/transaction-gate.js';
import { handler } from '../../server/handler.js';
import { partitionError } from '../../core/partition-error.js';
import type { Scheduler } from '../../server/scheduler.js';

interface Dependencies {
  readonly scheduler: Scheduler;
  readonly markers: MarkerWriter;
}

/** Markers are appended this many at a time, so that a large request does not stall the event loop. */
const MARKERS_PER_SLICE = 2000;

type RequestedMarker = WriteTxnMarkersRequest['markers'][number];

interface PartitionResult {
  readonly partitionIndex: number;
  errorCode: number;
}

/**
 * WriteTxnMarkers (27), v1 and v2: ends transactions in partitions that this node leads. Coordinators send it, and so
 * does an administrator who aborts a hanging transaction.
 *
 * Each partition succeeds or fails independently, and the response waits until the markers are committed. A marker of
 * an old producer epoch gets INVALID_PRODUCER_EPOCH, and one of an old coordinator TRANSACTION_COORDINATOR_FENCED. A
 * marker without an open transaction is written too, because its epoch fences the producer.
 */
export const writeTxnMarkers = handler<typeof WriteTxnMarkers, Dependencies>({
  api: WriteTxnMarkers,
  elementHeapBytes: 2048,
  async handle(request, components) {
    const markers = request.markers.map((marker) => resultsOf(marker, 0));
    const writes: Promise<void>[] = [];
    for (const [at, requested] of request.markers.entries()) {
      const marker = markerOf(requested);
      for (const { name, partitions } of markers[at]!.topics) {
        for (const result of partitions) {
          writes.push(write(marker, name, result, components));
          if (writes.length < MARKERS_PER_SLICE) continue;
          await Promise.all([...writes.splice(0), components.scheduler.run(() => {})]);
        }
      }
    }
    await Promise.all(writes);
    return { markers };
  },
  failed: ({ markers }, error) => ({ markers: markers.map((marker) => resultsOf(marker, errorCode(error.code))) }),
});

function markerOf(requested: RequestedMarker): TransactionMarker {
  const { producerId, producerEpoch, coordinatorEpoch, transactionVersion, transactionResult } = requested;
  const type = transactionResult ? 'COMMIT' : 'ABORT';
  return { type, producerId, producerEpoch, coordinatorEpoch, transactionVersion };
}

function resultsOf(
  { producerId, topics }: RequestedMarker,
  code: number,
): { producerId: bigint; topics: { name: string; partitions: PartitionResult[] }[] } {
  return {
    producerId,
    topics: topics.map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.map((partitionIndex) => ({ partitionIndex, errorCode: code })),
    })),
  };
}

async function write(
  marker: TransactionMarker,
  topic: string,
  result: PartitionResult,
  { markers }: Dependencies,
): Promise<void> {
  try {
    if (marker.producerId < 0n || marker.producerEpoch < 0) {
      throw new ApiError('INVALID_REQUEST', 'a marker must have a producer id and a producer epoch');
    }
    await markers.write(marker, topic, result.partitionIndex);
  } catch (reason) {
    result.errorCode = errorCode(partitionError(reason).code);
  }
}
