import type { NodeId, Offset } from '@trunkline/kernel';

/** The offset below which a replica has everything durable, according to its flush mode. */
export interface ReplicaState {
  readonly endOffset: Offset;
}

/** The offset of a follower that has not fetched in this leader epoch. */
export const UNKNOWN_OFFSET = -1 as Offset;
/** The epoch of a broker that is unknown or did not send its epoch. */
export const UNKNOWN_BROKER_EPOCH = -1n;

/**
 * The offset below which every in-sync replica has everything. It never moves back.
 *
 * `inSync` are the followers of the maximal ISR (committed, or about to be: KIP-497); `leaderEnd` is the leader's own
 * durable end. Followers count only with offsets that they fetched in the current epoch (KIP-320).
 */
export function highWatermark(before: Offset, leaderEnd: Offset, inSync: Iterable<ReplicaState>): Offset {
  let slowest = leaderEnd;
  for (const { endOffset } of inSync) if (endOffset < slowest) slowest = endOffset;
  return slowest > before ? slowest : before;
}

/**
 * The offset below which no transaction is open, which bounds `read_committed`. `firstUnstable` starts the oldest open
 * one.
 */
export function lastStableOffset(watermark: Offset, firstUnstable: Offset | undefined): Offset {
  return firstUnstable !== undefined && firstUnstable < watermark ? firstUnstable : watermark;
}

/**
 * Counts the replicas that cap `min.insync.replicas`. Unlike in Kafka, those that a reassignment adds do not count: a
 * partition with one replica would reject writes until it was copied. The controller counts in the same way.
 */
export function establishedReplicas(partition: {
  readonly replicas: readonly NodeId[];
  readonly addingReplicas?: readonly NodeId[];
}): number {
  return Math.max(1, partition.replicas.length - (partition.addingReplicas?.length ?? 0));
}

/** `min.insync.replicas` is capped at the number of replicas, as observed on Apache Kafka 4.3.1. */
export function effectiveMinIsr(minInsyncReplicas: number, replicaCount: number): number {
  return Math.min(minInsyncReplicas, replicaCount);
}

/** What a leader records of a follower's fetch. */
export interface FollowerFetch {
  readonly replica: NodeId;
  /** -1 if the follower did not send it. */
  readonly brokerEpoch: bigint;
  /** The follower has everything below this offset durable, according to its flush mode. */
  readonly endOffset: Offset;
  readonly startOffset: Offset;
}

/** A leader's state for one follower in the current leader epoch. */
export class FollowerState implements ReplicaState {
  endOffset: Offset = UNKNOWN_OFFSET;
  startOffset: Offset = UNKNOWN_OFFSET;
  brokerEpoch = UNKNOWN_BROKER_EPOCH;
  /** The last time at which it had everything that the leader had. */
  #caughtUpMs: number;
  /** The time of its last fetch, or of the start of the epoch. */
  #fetchMs: number;
  #leaderEndAtFetch: Offset = UNKNOWN_OFFSET;

  /** A follower that starts the epoch in sync gets the full lag allowance. Any other is behind until it fetches. */
  constructor(wasInSync: boolean, nowMs: number) {
    this.#caughtUpMs = wasInSync ? nowMs : Number.NEGATIVE_INFINITY;
    this.#fetchMs = nowMs;
  }

  get lastFetchMs(): number {
    return this.#fetchMs;
  }

  get hasFetched(): boolean {
    return this.endOffset !== UNKNOWN_OFFSET;
  }

  /** Whether a fetch comes from an earlier run of the broker. Such a late fetch must not count (KIP-903). */
  isStale(brokerEpoch: bigint): boolean {
    return brokerEpoch !== UNKNOWN_BROKER_EPOCH && brokerEpoch < this.brokerEpoch;
  }

  /** A follower that has reached the leader's end as of its previous fetch was caught up at the time of that fetch. */
  fetched({ endOffset, startOffset, brokerEpoch }: FollowerFetch, leaderEnd: Offset, nowMs: number): void {
    if (endOffset >= leaderEnd) this.#caughtUpMs = Math.max(this.#caughtUpMs, nowMs);
    else if (this.hasFetched && endOffset >= this.#leaderEndAtFetch) {
      this.#caughtUpMs = Math.max(this.#caughtUpMs, this.#fetchMs);
    }
    this.#fetchMs = nowMs;
    this.#leaderEndAtFetch = leaderEnd;
    this.endOffset = endOffset;
    this.startOffset = startOffset;
    this.brokerEpoch = brokerEpoch;
  }

  isCaughtUp(leaderEnd: Offset, nowMs: number, lagMaxMs: number): boolean {
    return this.endOffset >= leaderEnd || nowMs - this.#caughtUpMs <= lagMaxMs;
  }
}
