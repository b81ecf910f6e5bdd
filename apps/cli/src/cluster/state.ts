import { type BrokerDescription, type CallOptions, KafkaError, type QuorumDescription } from '@trunkline/kafka-client';
import { CliError } from '../core/errors.js';
import type { Operation } from './operation.js';
import { type OngoingMove, type PlacedPartition, describePartitions, ongoingMoves } from './partitions.js';

/** The cluster as it was at some moment after the read started. */
export interface ClusterState {
  readonly quorum: QuorumDescription;
  /** The quorum's leader, and the nodes that fetched from it during the read. */
  readonly following: ReadonlySet<number>;
  /** All registered brokers, including fenced ones. */
  readonly brokers: readonly BrokerDescription[];
  readonly partitions: readonly PlacedPartition[];
  readonly moves: readonly OngoingMove[];
  /** Sends further reads to the broker whose metadata was found to be current. */
  readonly current: CallOptions & { readonly viaNodeId: number };
}

type Confirmation = Pick<ClusterState, 'quorum' | 'following' | 'current'>;

/** A node that has not fetched within this time counts as unavailable. Healthy ones fetch twice a second or more. */
const FETCH_WAIT_MS = 1_500;
const POLL_MS = 50;
/** The leader derives fetch times from two clocks, so the same fetch can be reported with slightly different times. */
const CLOCK_JITTER_MS = 5;

/**
 * Reads the cluster's state, never from stale metadata: a majority of the voters must first confirm the quorum's leader,
 * and the broker that is read must have everything that was committed by then.
 */
export async function readClusterState(operation: Operation): Promise<ClusterState> {
  const { admin } = operation;
  const confirmed = await confirmQuorum(operation);
  const { current } = confirmed;
  // A moving partition lists its old and new replicas, so no move may go unnoticed that starts or ends during the read.
  // All three reads go to one broker, because another may already have applied the end of a move.
  const earlier = await ongoingMoves(admin, current);
  const [brokers, partitions] = await Promise.all([
    registeredBrokers(operation, current),
    describePartitions(admin, undefined, current),
  ]);
  const later = await ongoingMoves(admin, current);
  return { ...confirmed, brokers, partitions, moves: later.length > 0 ? later : earlier };
}

export function majorityOf(voters: number): number {
  return Math.floor(voters / 2) + 1;
}

async function confirmQuorum(operation: Operation): Promise<Confirmation> {
  const { admin, session } = operation;
  const deadlineMs = performance.now() + Math.max(session.timeoutMs, 2 * FETCH_WAIT_MS);
  const describeQuorum = (): Promise<QuorumDescription> =>
    admin.cluster.describeQuorum().catch((cause: unknown) => {
      if (!(cause instanceof KafkaError) || !cause.retriable) throw cause;
      throw unconfirmed(cause.detail, cause);
    });
  while (performance.now() < deadlineMs) {
    const first = await describeQuorum();
    const { brokers } = await admin.cluster.describe();
    const sinceMs = Math.max(...first.voters.map(({ lastFetchMs = 0 }) => lastFetchMs)) + CLOCK_JITTER_MS;
    const waitUntilMs = performance.now() + FETCH_WAIT_MS;
    for (let quorum = first; quorum.leaderEpoch === first.leaderEpoch; quorum = await describeQuorum()) {
      const { voters, observers, leaderId } = quorum;
      const isCurrent = ({ nodeId, lastFetchMs = 0, logEndOffset }: (typeof voters)[number]): boolean =>
        nodeId === leaderId || (lastFetchMs > sinceMs && logEndOffset >= first.highWatermark);
      const isVoter = (id: number): boolean => voters.some(({ nodeId }) => nodeId === id);
      // An observer with a voter's id is a replaced disk, which cannot vote.
      const replicas = [...voters, ...observers.filter(({ nodeId }) => !isVoter(nodeId))];
      const following = new Set(replicas.filter(isCurrent).map(({ nodeId }) => nodeId));
      const sources = brokers.map(({ nodeId }) => nodeId).filter((id) => following.has(id));
      const viaNodeId = sources.find((id) => id === leaderId) ?? sources[0];
      const isLate = performance.now() > waitUntilMs;
      const isConfirmed = isLate
        ? [...following].filter(isVoter).length >= majorityOf(voters.length)
        : [...voters, ...brokers].every(({ nodeId }) => following.has(nodeId));
      if (isConfirmed && viaNodeId !== undefined) return { quorum, following, current: { viaNodeId } };
      if (isLate) break;
      await operation.nextPoll(POLL_MS);
    }
  }
  throw unconfirmed('no majority of the voters follows one leader');
}

function unconfirmed(reason: string, cause?: unknown): CliError {
  return new CliError(`cannot confirm the current state of the cluster: ${reason}; check that the voters run`, {
    cause,
  });
}

async function registeredBrokers({ admin }: Operation, options: CallOptions): Promise<readonly BrokerDescription[]> {
  const { brokers } = await admin.cluster.describe({ ...options, includeFencedBrokers: true }).catch((reason) => {
    if (!(reason instanceof KafkaError && reason.is('UNSUPPORTED_BROKER'))) throw reason;
    return admin.cluster.describe(options);
  });
  return brokers.toSorted((left, right) => left.nodeId - right.nodeId);
}
