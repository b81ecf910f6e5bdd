import { type AcknowledgementBatch, parseAcknowledgements } from '@trunkline/broker-coordinator';
import { ApiError, type Uuid } from '@trunkline/kernel';
import type { MetadataManager } from '@trunkline/broker-metadata';
import type { Access } from '../../authorization/access.js';
import type { ShareSession } from '../../share/share-session.js';
import { partitionError } from '../../core/partition-error.js';
import type { Shares } from '../../share/shares.js';
import { type NodeEndpoints, currentLeader } from '../records/current-leader.js';

interface Dependencies {
  readonly metadata: MetadataManager;
  readonly shares: Shares;
}

/** The fields that ShareFetch and ShareAcknowledge have in common. */
export interface SessionRequest {
  readonly groupId: string | null;
  readonly memberId: string | null;
  readonly isRenewAck?: boolean;
  readonly topics: readonly {
    readonly topicId: Uuid;
    readonly partitions: readonly {
      readonly partitionIndex: number;
      readonly acknowledgementBatches: readonly AcknowledgementBatch[];
    }[];
  }[];
}

/** The outcome of one partition's acknowledgements. */
export interface Acknowledged {
  readonly topicId: Uuid;
  readonly index: number;
  error: ApiError | undefined;
}

/** Most elements of these requests are acknowledgement types, which take far less heap than a partition. */
export const SHARE_ELEMENT_HEAP_BYTES = 256;

/**
 * Applies a request's acknowledgements before it returns, and resolves when they are stored. There is one outcome for
 * each partition that has any.
 */
export async function acknowledge(
  { topics, isRenewAck = false }: SessionRequest,
  { groupId, memberId }: ShareSession,
  { shares }: Dependencies,
  access: Access | undefined,
): Promise<readonly Acknowledged[]> {
  const requested = new Map<string, Acknowledged & { batches: readonly AcknowledgementBatch[] }>();
  for (const { topicId, partitions } of topics) {
    for (const { partitionIndex: index, acknowledgementBatches: batches } of partitions) {
      if (batches.length === 0) continue;
      const id = `${topicId}:${index}`;
      const error = requested.has(id) ? new ApiError('INVALID_REQUEST', 'the partition is listed twice') : undefined;
      requested.set(id, { topicId, index, batches, error });
    }
  }
  const outcomes = [...requested.values()];
  const writes: Promise<unknown>[] = [];
  for (const outcome of outcomes) {
    if (outcome.error !== undefined) continue;
    try {
      access?.enforceTopicId('Read', outcome.topicId);
      const ranges = parseAcknowledgements(outcome.batches, isRenewAck);
      const leader = shares.partitions.find({ groupId, topicId: outcome.topicId, partition: outcome.index });
      if (leader === undefined)
        throw new ApiError('INVALID_RECORD_STATE', 'the member holds no locks in the partition');
      writes.push(leader.acknowledge(memberId, ranges).then((error) => (outcome.error = error)));
    } catch (reason) {
      outcome.error = partitionError(reason);
    }
  }
  await Promise.all(writes);
  return outcomes;
}

const NO_HINT = { leaderId: 0, leaderEpoch: 0 };

/** Names the partition's leader if the client has asked the wrong node (KIP-951), and notes its address. */
export function leaderHint(
  { topicId, index, error }: Acknowledged,
  { metadata }: Dependencies,
  listenerName: string,
  endpoints: NodeEndpoints,
): { readonly leaderId: number; readonly leaderEpoch: number } {
  if (error?.code !== 'NOT_LEADER_OR_FOLLOWER' && error?.code !== 'FENCED_LEADER_EPOCH') return NO_HINT;
  const leader = currentLeader(metadata.image, { topic: '', topicId, index }, listenerName);
  if (leader === undefined) return { leaderId: -1, leaderEpoch: -1 };
  endpoints.add(leader);
  return leader;
}
