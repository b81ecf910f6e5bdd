import type { StoredOffset } from '@trunkline/broker-coordinator';
import { ApiError, type NodeId, epoch } from '@trunkline/kernel';
import { CONFIG_RESOURCE_TYPES, type MetadataManager, logLossesOf } from '@trunkline/broker-metadata';
import { OffsetForLeaderEpoch } from '@trunkline/kafka-protocol';
import type { Peers } from '../peers/peers.js';
import type { ReplicaManager } from '../replica/replica-manager.js';

export interface OutdatedCommitDependencies {
  readonly metadata: MetadataManager;
  readonly replicas: ReplicaManager;
  readonly peers: Peers;
}

/** A partition of an OffsetFetch response. */
interface FetchedCommit {
  readonly partitionIndex: number;
  committedOffset: bigint;
  committedLeaderEpoch: number;
  metadata: string;
}

interface Lookup {
  readonly topic: string;
  readonly leader: NodeId;
  readonly currentLeaderEpoch: number;
  readonly lossEpoch: number;
  readonly commit: FetchedCommit;
}

const TIMING = { connectionName: 'epoch-ends', timeoutMs: 2_000 };
/** The bus's commit metadata, which lists finished and failed offsets beyond the committed one. */
const BUS_METADATA = /^trunkline (?:holder|begun|deaths|at)=/;

/**
 * Corrects the commits of one response that were made before their log lost records. Lag, retention and clients
 * that validate no leader epoch would otherwise treat the new records that took those offsets as finished.
 */
export class OutdatedCommits {
  readonly #lookups: Lookup[] = [];

  constructor(private readonly deps: OutdatedCommitDependencies) {}

  /** Returns `commit`, whose offset is final only after {@link complete}. */
  check<Commit extends FetchedCommit>(
    topic: string,
    stored: Pick<StoredOffset, 'leaderEpoch' | 'committedMs'>,
    commit: Commit,
  ): Commit {
    const { configs, topics } = this.deps.metadata.image;
    const losses = logLossesOf(configs.of(CONFIG_RESOURCE_TYPES.topic, topic), commit.partitionIndex);
    const loss = losses.find(
      ({ timeMs, leaderEpoch }) => stored.committedMs <= timeMs && stored.leaderEpoch <= leaderEpoch,
    );
    const state = topics.byName(topic)?.partitions[commit.partitionIndex];
    if (loss === undefined || state === undefined) return commit;
    // With an epoch, the next owner keeps the part of the progress that has survived.
    if (stored.leaderEpoch < 0) {
      commit.committedLeaderEpoch = loss.leaderEpoch;
      dropProgress(commit);
    }
    const local = this.deps.replicas.partition(topic, state.index);
    const { leader, leaderEpoch: currentLeaderEpoch } = state;
    if (local?.isLeader === true) limit(commit, local.log.endOffsetForEpoch(epoch(loss.leaderEpoch))?.endOffset ?? -1);
    // An offline partition must not stop the group. Its client can validate the epoch later.
    else if (leader >= 0)
      this.#lookups.push({ topic, leader, currentLeaderEpoch, lossEpoch: loss.leaderEpoch, commit });
    return commit;
  }

  /** Asks the other leaders, if it must. Rejects with COORDINATOR_LOAD_IN_PROGRESS, which every client retries. */
  complete(): Promise<unknown> | undefined {
    if (this.#lookups.length === 0) return undefined;
    const byLeader = Map.groupBy(this.#lookups, ({ leader }) => leader);
    return Promise.all([...byLeader].map(([leader, lookups]) => this.#lookUp(leader, lookups)));
  }

  async #lookUp(leader: NodeId, lookups: readonly Lookup[]): Promise<void> {
    const topics = lookups.map(({ topic, currentLeaderEpoch, lossEpoch, commit }) => ({
      topic,
      partitions: [{ partition: commit.partitionIndex, currentLeaderEpoch, leaderEpoch: lossEpoch }],
    }));
    const response = await this.deps.peers
      .request(leader, OffsetForLeaderEpoch, { topics }, TIMING)
      .catch(() => undefined);
    for (const [at, { topic, commit }] of lookups.entries()) {
      const end = response?.topics[at]?.partitions[0];
      if (end?.errorCode !== 0) {
        const name = `${topic}-${commit.partitionIndex}`;
        throw new ApiError('COORDINATOR_LOAD_IN_PROGRESS', `node ${leader} has not reported what ${name} has lost`);
      }
      limit(commit, end.endOffset);
    }
  }
}

function limit(commit: FetchedCommit, endOffset: number | bigint): void {
  if (endOffset < 0 || endOffset >= commit.committedOffset) return;
  commit.committedOffset = BigInt(endOffset);
  dropProgress(commit);
}

function dropProgress(commit: FetchedCommit): void {
  if (BUS_METADATA.test(commit.metadata)) commit.metadata = '';
}
