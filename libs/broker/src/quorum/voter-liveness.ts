import { ApiError, type NodeId, type Clock } from '@trunkline/kernel';
import type { QuorumMetadataLog } from '@trunkline/broker-metadata';
import type { ReplicaKey, ReplicaProgress } from '@trunkline/broker-raft';
import type { BrokerConfig } from '../config/broker-config.js';

interface Dependencies {
  readonly config: BrokerConfig;
  readonly clock: Clock;
  readonly quorum: QuorumMetadataLog | undefined;
}

/** The voters that have not fetched within the fetch timeout. Only the quorum leader knows them. */
export function unreachableVoters({ quorum, clock, config }: Dependencies): readonly NodeId[] {
  const sinceMs = clock.monotonicMs() - config.integer('controller.quorum.fetch.timeout.ms');
  const isSilent = ({ id, lastFetchAtMs = -Infinity }: ReplicaProgress): boolean =>
    id !== config.nodeId && lastFetchAtMs < sinceMs;
  return (quorum?.status.voterProgress ?? []).filter(isSilent).map(({ id }) => id);
}

/**
 * Throws INVALID_REQUEST if the reachable voters would not be a majority without this one. A removal applies as soon as
 * it is appended, so the quorum could then neither commit it nor undo it.
 */
export function requireMajorityWithout(removed: ReplicaKey, dependencies: Dependencies): void {
  const voters = dependencies.quorum?.status.voterProgress ?? [];
  const remaining = voters.filter(({ id, directoryId }) => id !== removed.id || directoryId !== removed.directoryId);
  if (remaining.length === voters.length || remaining.length === 0) return; // Raft rejects these with its own errors.
  const unreachable = unreachableVoters(dependencies).filter((id) => id !== removed.id);
  const reachable = remaining.length - unreachable.length;
  if (2 * reachable > remaining.length) return;
  throw new ApiError(
    'INVALID_REQUEST',
    `removing voter ${removed.id} would stop the quorum: only ${reachable} of the other ${remaining.length} voters can be reached; first start or remove voter ${unreachable.join(', ')}`,
  );
}
