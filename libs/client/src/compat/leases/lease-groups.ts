import { LeaseFetch, LeaseReset, appendRange, packRanges } from '@trunkline/protocol';
import type { Cluster, RequestOptions } from '../../cluster/cluster.js';
import { KafkaError } from '../../error.js';
import { supportsExtension } from '../../supports-extension.js';
import { type LeaseStart, requireInteger } from './lease-options.js';

/** Whether the cluster has Trunkline's lease extension, and share groups are enabled. */
export async function supportsLeases(cluster: Cluster, options?: RequestOptions): Promise<boolean> {
  if (!(await supportsExtension(cluster, LeaseFetch, options))) return false;
  return ((await cluster.features(undefined, options)).get('share.version') ?? 0) > 0;
}

/**
 * Replaces the progress of a share group in some partitions of a topic, and creates the group if necessary. Each
 * partition changes atomically. After a failure, call it again before any member starts.
 *
 * @throws {KafkaError} NON_EMPTY_GROUP while the group has members; GROUP_ID_NOT_FOUND if the id is a consumer group's;
 *   INVALID_REQUEST if the progress of a partition takes more than 900 kB, or that of all more than 16 MiB.
 */
export async function resetLeases(
  cluster: Cluster,
  groupId: string,
  topic: string,
  starts: readonly LeaseStart[],
): Promise<void> {
  const partitions = starts.map(({ partition, startOffset, finished = [], pending = [] }) => {
    const ranges: number[] = [];
    for (const [first, last] of finished.toSorted(([left], [right]) => left - right)) {
      requireInteger('the first offset of a finished range', first, 0);
      requireInteger('the last offset of a finished range', last, first);
      appendRange(ranges, first, last + 1);
    }
    return {
      partition,
      startOffset,
      finished: packRanges(ranges),
      pending: pending.map(({ offset, dueMs = 0, lostCount = 0, state = null }) => {
        return { offset, dueMs: Math.ceil(dueMs), lostCount, state };
      }),
    };
  });
  const { body } = await cluster.requestWithRetries(
    { kind: 'coordinator', type: 'group', key: groupId },
    LeaseReset,
    { groupId, topic, partitions },
    { codeOf: ({ errorCode }) => errorCode },
  );
  const error = KafkaError.ofCode(body.errorCode, `share group ${groupId}`, body.errorMessage);
  if (error !== undefined) throw error;
}
