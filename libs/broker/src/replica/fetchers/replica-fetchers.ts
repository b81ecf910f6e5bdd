import { stringHash } from '@trunkline/kernel';
import type { FollowerRole } from '../follower-role.js';
import type { Partition } from '../partition.js';
import { FetchLoop, type FetchLoopContext } from './fetch-loop.js';
import { FollowedPartition } from './followed-partition.js';

/**
 * Replicates every partition that this node follows. Each leader gets `num.replica.fetchers` loops, each with its own
 * connections and fetch session, and as many again on demand for partitions that are far behind. A partition leaves its
 * loop when its role ends.
 */
export class ReplicaFetchers {
  readonly #loops = new Map<string, FetchLoop>();
  /** The roles that are already in a loop. Loops hand them over to each other. */
  readonly #started = new WeakSet<FollowerRole>();
  #closed = false;

  constructor(private readonly context: FetchLoopContext) {}

  /** Called when the role of a partition may have changed. */
  placed(partition: Partition): void {
    const { follower } = partition;
    if (follower === undefined || follower.ended || partition.ended !== undefined) return;
    if (this.#started.has(follower)) return;
    this.#started.add(follower);
    this.#follow(new FollowedPartition(partition, follower));
  }

  #follow(followed: FollowedPartition): void {
    if (!this.#closed) this.#loop(followed).follow(followed);
  }

  close(): void {
    this.#closed = true;
    for (const loop of this.#loops.values()) loop.close();
    this.#loops.clear();
  }

  /** Partitions of a topic are spread over the loops. */
  #loop({ role: { leaderId }, partition: { topicId, index }, isBehind }: FollowedPartition): FetchLoop {
    const { fetchersPerLeader } = this.context.settings;
    const fetcher = ((stringHash(topicId) >>> 0) + index) % Math.max(1, fetchersPerLeader);
    const name = `${isBehind ? 'behind' : 'replica'}-${fetcher}`;
    const key = `${leaderId} ${name}`;
    const selection = { areBehind: isBehind, handOver: (followed: FollowedPartition) => this.#follow(followed) };
    return this.#loops.getOrInsertComputed(key, () => new FetchLoop(leaderId, name, this.context, selection));
  }
}
