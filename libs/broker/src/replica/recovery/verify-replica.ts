import { ApiError, type NodeId, type Offset, offset } from '@trunkline/kernel';
import { errorName, Fetch } from '@trunkline/kafka-protocol';
import { batchesIn } from '@trunkline/kafka-records';
import type { Peers } from '../../peers/peers.js';
import type { Partition } from '../partition.js';

const CONNECTION = 'replica-verify';
const FETCH_BYTES = 1024 * 1024;
/** A follower may learn of the high watermark a little later than its leader. */
const WAIT_MS = 2000;
const TIMEOUT_MS = 30_000;

/** How far another replica of a partition has been read without an error. */
export interface Verification {
  readonly nodeId: NodeId;
  nextOffset: Offset;
}

/**
 * Reads another replica as a consumer does, from `verification.nextOffset` up to this replica's high watermark. The other
 * broker checks every batch that it reads from its disk, so this also makes it notice its own damage. Rejects if the
 * replica cannot serve all of the records; a later call continues at that offset.
 */
export async function verifyReplica(peers: Peers, partition: Partition, verification: Verification): Promise<void> {
  const { topicId, index, log, highWatermark } = partition;
  for (;;) {
    const fetchOffset = Math.max(verification.nextOffset, log.startOffset);
    if (fetchOffset >= highWatermark) return;
    if (partition.ended !== undefined) throw partition.ended;
    const topics = [{ topicId, partitions: [{ partition: index, fetchOffset, partitionMaxBytes: FETCH_BYTES }] }];
    const request = { maxWaitMs: WAIT_MS, minBytes: 1, maxBytes: FETCH_BYTES, topics, forgottenTopicsData: [] };
    const response = await peers.request(verification.nodeId, Fetch, request, {
      timeoutMs: TIMEOUT_MS,
      connectionName: CONNECTION,
    });
    const data = response.responses[0]?.partitions[0];
    const code = data?.errorCode ?? response.errorCode;
    if (code !== 0) throw new ApiError(errorName(code), `at offset ${fetchOffset}`);
    let nextOffset = fetchOffset;
    if (data?.records) for (const batch of batchesIn(data.records)) nextOffset = batch.nextOffset;
    if (nextOffset <= fetchOffset) throw new ApiError('OFFSET_NOT_AVAILABLE', `no records at offset ${fetchOffset}`);
    verification.nextOffset = offset(nextOffset);
  }
}
