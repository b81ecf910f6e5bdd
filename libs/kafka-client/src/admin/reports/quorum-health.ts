import { KafkaError } from '../../error.js';
import type { CallOptions } from '../admin-options.js';
import type { Admin } from '../admin.js';
import type { QuorumDescription } from '../cluster/cluster-descriptions.js';

/**
 * The state of the metadata quorum. While it is `lost`, brokers still serve their last metadata, in which dead brokers
 * lead and are in sync. It is `unknown` if the cluster does not describe its quorum to this user.
 */
export type QuorumHealth =
  | { readonly state: 'lost' | 'unknown'; readonly reason: string }
  | {
      readonly state: 'available';
      readonly voters: readonly number[];
      readonly unreachable: readonly number[];
      /** The time on the leader's clock. */
      readonly leaderMs: number | undefined;
    };

/** Longer than an election, so that one is not reported as a lost quorum. */
const DESCRIBE_MS_MAX = 5_000;
/** A running voter fetches at least twice a second. */
const SILENCE_MS_MAX = 3_000;

/** Managed services and clusters with ZooKeeper do not offer DescribeQuorum. */
const HIDDEN_CODES: readonly string[] = ['CLUSTER_AUTHORIZATION_FAILED', 'UNSUPPORTED_BROKER', 'UNSUPPORTED_VERSION'];

export async function quorumHealth(
  admin: Admin,
  timeoutMs: number,
  via: Pick<CallOptions, 'viaNodeId'> = {},
): Promise<QuorumHealth> {
  try {
    return quorumHealthOf(
      await admin.cluster.describeQuorum({ ...via, timeoutMs: Math.min(timeoutMs, DESCRIBE_MS_MAX) }),
    );
  } catch (reason) {
    if (!(reason instanceof KafkaError)) throw reason;
    const isHidden = HIDDEN_CODES.includes(reason.code);
    return { state: isHidden ? 'unknown' : 'lost', reason: reason.code };
  }
}

/** Compares each voter's last fetch with the leader's own, because both are on the leader's clock. */
export function quorumHealthOf({ leaderId, voters }: QuorumDescription): Extract<QuorumHealth, { state: 'available' }> {
  const leaderMs = voters.find(({ nodeId }) => nodeId === leaderId)?.lastFetchMs;
  const silent = voters.filter(
    ({ lastFetchMs = -Infinity }) => leaderMs !== undefined && leaderMs - lastFetchMs > SILENCE_MS_MAX,
  );
  return {
    state: 'available',
    voters: voters.map(({ nodeId }) => nodeId),
    unreachable: silent.map(({ nodeId }) => nodeId),
    leaderMs,
  };
}
