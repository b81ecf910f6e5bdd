import { ApiError, type Random } from '@trunkline/kernel';
import type { Endpoint, Peer, ReplicaKey, Voter } from './voters.js';

/** The configuration of a replica. Times are in milliseconds. */
export interface RaftConfig {
  readonly clusterId: string;
  /** This replica. */
  readonly self: ReplicaKey;
  /** This node's quorum listeners. They are sent to others in BeginQuorumEpoch and UpdateRaftVoter. */
  readonly endpoints: readonly Endpoint[];
  /**
   * The initial voters with their directory ids. They apply until the log or a snapshot names others. Empty for a node
   * that joins later.
   */
  readonly initialVoters: readonly Voter[];
  /** controller.quorum.bootstrap.servers: the nodes to query for the leader. Their ids may be placeholders below -1. */
  readonly bootstrapPeers: readonly Peer[];
  readonly random: Random;
  /** controller.quorum.election.timeout.ms: a voter without a leader starts an election after one to two times this. */
  readonly electionTimeoutMs: number;
  /** controller.quorum.election.backoff.max.ms: the maximum backoff between two elections of one candidate. */
  readonly electionBackoffMaxMs: number;
  /**
   * controller.quorum.fetch.timeout.ms: a follower starts an election after this long without a response from the
   * leader. A leader resigns after 1.5 times this without fetches from a majority.
   */
  readonly fetchTimeoutMs: number;
  /**
   * How long a leader parks a fetch when there is no new data. Fetches are the heartbeat, so keep it well below
   * `fetchTimeoutMs`.
   */
  readonly fetchMaxWaitMs: number;
  /** controller.quorum.request.timeout.ms: a request without a response is retried after this long. */
  readonly requestTimeoutMs: number;
  /** controller.quorum.retry.backoff.ms: the delay before a retry. */
  readonly retryBackoffMs: number;
  /** How long a resigning leader waits at most for its appended records to be committed. */
  readonly resignWaitMsMax: number;
  /** Maximum size of a Fetch or FetchSnapshot response. A single larger batch is still sent. */
  readonly fetchBytesMax: number;
  /** Maximum bytes of uncommitted proposals. Further proposals are rejected. */
  readonly uncommittedBytesMax: number;
  /** Maximum number of observers whose progress a leader tracks and whose fetches it parks. */
  readonly observersMax: number;
}

/** The defaults of {@link RaftConfig}. */
export const RAFT_DEFAULTS = {
  endpoints: [],
  initialVoters: [],
  bootstrapPeers: [],
  electionTimeoutMs: 300,
  electionBackoffMaxMs: 1000,
  fetchTimeoutMs: 1000,
  fetchMaxWaitMs: 300,
  requestTimeoutMs: 1000,
  retryBackoffMs: 20,
  resignWaitMsMax: 200,
  fetchBytesMax: 1024 * 1024,
  uncommittedBytesMax: 32 * 1024 * 1024,
  observersMax: 1000,
} as const satisfies Partial<RaftConfig>;

export type RaftOptions = Pick<RaftConfig, 'clusterId' | 'self' | 'random'> & Partial<RaftConfig>;

/** Applies the defaults and validates the result. Throws an ApiError with code INVALID_CONFIG. */
export function raftConfig(options: RaftOptions): RaftConfig {
  const config: RaftConfig = Object.freeze({ ...RAFT_DEFAULTS, ...options });
  const reject = (message: string): never => {
    throw new ApiError('INVALID_CONFIG', message);
  };
  if (config.clusterId === '') reject('the cluster id is empty: format the directory first');
  for (const [name, value] of Object.entries(config)) {
    if (typeof value === 'number' && !(value > 0)) reject(`${name} must be greater than 0, got ${value}`);
  }
  if (config.fetchMaxWaitMs * 2 > config.fetchTimeoutMs) {
    reject(
      `fetchMaxWaitMs (${config.fetchMaxWaitMs}) must be at most half of fetchTimeoutMs (${config.fetchTimeoutMs})`,
    );
  }
  if (config.fetchMaxWaitMs >= config.requestTimeoutMs) {
    reject(`fetchMaxWaitMs (${config.fetchMaxWaitMs}) must be below requestTimeoutMs (${config.requestTimeoutMs})`);
  }
  const ids = config.initialVoters.map(({ id }) => id);
  if (new Set(ids).size < ids.length) reject(`the initial voters contain a duplicate node id: ${ids.join(', ')}`);
  return config;
}
