import { type SharePartitionKey, coordinatorKeyOf } from '@trunkline/broker-coordinator';
import { ApiError } from '@trunkline/kernel';
import { requireOrdinaryReader } from '../groups/workers-group.js';
import type { Partition } from '../replica/partition.js';
import type { ReplicaManager } from '../replica/replica-manager.js';
import { type ShareLeaderServices, SharePartitionLeader } from './share-partition-leader.js';

/** The share partitions that this broker leads and that are in use. */
export class SharePartitions {
  readonly #leaders = new Map<string, SharePartitionLeader>();
  readonly #services: ShareLeaderServices;
  #closed: ApiError | undefined;

  constructor(
    private readonly replicas: Pick<ReplicaManager, 'findById'>,
    services: Omit<ShareLeaderServices, 'onClosed'>,
  ) {
    this.#services = { ...services, onClosed: ({ key }) => this.#leaders.delete(coordinatorKeyOf(key)) };
  }

  all(): readonly SharePartitionLeader[] {
    return [...this.#leaders.values()];
  }

  /** Returns the share partition if it is in use. Throws an ApiError unless this broker leads the partition. */
  find(key: SharePartitionKey): SharePartitionLeader | undefined {
    this.#ledPartition(key);
    return this.#current(key);
  }

  /** Like {@link find}, but starts to load a share partition that is not in use. The caller must attach to it. */
  open(key: SharePartitionKey): SharePartitionLeader {
    const partition = this.#ledPartition(key);
    let leader = this.#current(key);
    if (leader === undefined) {
      this.#services.memory.require(0);
      leader = new SharePartitionLeader(key, partition, this.#services);
      this.#leaders.set(coordinatorKeyOf(key), leader);
    }
    return leader;
  }

  close(): void {
    this.#closed = new ApiError('NOT_LEADER_OR_FOLLOWER', 'the broker is shutting down');
    for (const leader of this.all()) leader.close(this.#closed);
  }

  #current(key: SharePartitionKey): SharePartitionLeader | undefined {
    const leader = this.#leaders.get(coordinatorKeyOf(key));
    return leader?.checkLeadership() === true ? leader : undefined;
  }

  #ledPartition({ groupId, topicId, partition }: SharePartitionKey): Partition {
    if (this.#closed !== undefined) throw this.#closed;
    const found = this.replicas.findById(topicId, partition);
    if (typeof found === 'string') throw new ApiError(found, `partition ${partition} of topic ${topicId}`);
    found.mustLead();
    requireOrdinaryReader(groupId, found);
    return found;
  }
}
