import { ApiError, type NodeId } from '@trunkline/kernel';
import { errorName, ListOffsets } from '@trunkline/kafka-protocol';
import type { Peers } from '../../peers/peers.js';
import { clampedOffset } from '../clamped-offset.js';
import type { FollowedPartition } from './followed-partition.js';

const LATEST = -1n;
const EARLIEST = -2n;
const CONNECTION = 'replica-offsets';

/** The dependencies for requesting a leader's log start and end offsets. */
export interface ListOffsetsOptions {
  readonly nodeId: NodeId;
  readonly peers: Peers;
  readonly timeoutMs: number;
}

/**
 * Handles OFFSET_OUT_OF_RANGE on a follower. If the leader's log ends before this one (after an unclean election), this
 * log is truncated. If it starts after this one ends, this log restarts there. Otherwise the condition has passed.
 */
export async function handleOutOfRange(
  { partition, role }: FollowedPartition,
  options: ListOffsetsOptions,
): Promise<void> {
  const listOffset = async (timestamp: bigint) => {
    const { nodeId, peers, timeoutMs } = options;
    const params = { partitionIndex: partition.index, currentLeaderEpoch: role.leaderEpoch, timestamp };
    const request = { replicaId: nodeId, topics: [{ name: partition.topic, partitions: [params] }] };
    const { topics } = await peers.request(role.leaderId, ListOffsets, request, {
      timeoutMs,
      connectionName: CONNECTION,
    });
    const found = topics[0]?.partitions[0];
    if (found === undefined)
      throw new ApiError('INVALID_REQUEST', `ListOffsets returned no result for ${partition.name}`);
    if (found.errorCode !== 0)
      throw new ApiError(errorName(found.errorCode), `could not list the offsets of ${partition.name}`);
    return clampedOffset(found.offset);
  };
  const end = await listOffset(LATEST);
  if (end < partition.log.endOffset) return role.truncate(end);
  const start = await listOffset(EARLIEST);
  if (start > partition.log.endOffset) await role.restart(start);
}
