import { asError, epoch, type Logger, type NodeId, type Offset } from '@trunkline/kernel';
import { DamagedLog, logFaultOf, type LogIdentity } from '@trunkline/broker-log';
import type { PartitionImage } from '@trunkline/broker-metadata';
import type { LogStore } from '../directories/log-store.js';
import type { HostedTopic } from './hosted-replicas.js';
import { Partition } from './partition.js';
import type { PartitionState, ReplicationContext } from './partition-types.js';
import type { LostRecords } from './recovery/lost-records.js';
import { isDispensable, type OfflineReplica, offlineReplica, openReplicaLog } from './replica-opener.js';

interface ReplicaPlacerOptions {
  readonly nodeId: NodeId;
  readonly logs: LogStore;
  readonly logger: Logger;
  readonly lostRecords: Pick<LostRecords, 'check'> | undefined;
  readonly keepCommitted: ((partition: Partition, to: Offset) => Promise<void>) | undefined;
  readonly context: ReplicationContext;
  /** Called when a partition is opened, or when its role on this node may have changed. */
  readonly onPlaced: (partition: Partition) => void;
  /** Called when a log does not open, and when a read finds damage. */
  readonly onFault: () => void;
}

const NO_LEADER = -1 as NodeId;

/** Brings one replica to the state that the metadata gives it: opens, reopens, replaces or deletes its log. */
export class ReplicaPlacer {
  readonly #approved = new WeakSet<Partition>();

  /** @param isHeld While it is set, replicas are opened but neither lead nor follow. */
  constructor(
    private readonly options: ReplicaPlacerOptions,
    public isHeld: boolean,
  ) {}

  approveRepair(partition: Partition): void {
    this.#approved.add(partition);
  }

  isRepairApproved(partition: Partition): boolean {
    return this.#approved.has(partition);
  }

  /** Gives a replica its role, and opens its log if necessary. Never rejects. */
  async place(
    topic: HostedTopic,
    partition: PartitionImage,
    previous: Partition | OfflineReplica | undefined,
  ): Promise<void> {
    const { config } = topic;
    let found = previous;
    const current = stateOf(partition);
    const state = this.isHeld ? { ...current, leader: NO_LEADER } : current;
    if (found instanceof Partition) {
      found = (await this.#retire(found, partition)) ?? found;
      topic.partitions[partition.index] = found;
    }
    try {
      if (found instanceof Partition) await found.become(state);
      else topic.partitions[partition.index] = await this.#open(topic, partition, state, found);
      const placed = topic.partitions[partition.index] as Partition;
      if (topic.config !== config) placed.reconfigure(topic.config); // It changed while a deferred log was opened.
      this.options.onPlaced(placed);
    } catch (reason) {
      const { message } = asError(reason);
      this.options.logger.error(`${topic.name}-${partition.index} is offline: ${message}`);
      if (found instanceof Partition) return;
      topic.partitions[partition.index] = offlineReplica(reason, found?.served);
      this.options.onFault();
    }
  }

  /** Deletes a replica that the controller has reassigned away from this node. */
  async remove({ name, id, partitions }: HostedTopic, index: number): Promise<void> {
    const found = partitions[index];
    partitions[index] = undefined;
    if (found instanceof Partition) await found.leave();
    await this.deleteLog({ topic: name, topicId: id, partition: index });
  }

  /** Never rejects. */
  async deleteLog(identity: LogIdentity): Promise<void> {
    try {
      await this.options.logs.deleteLog(identity);
    } catch (reason) {
      this.options.logger.error(
        `${identity.topic}-${identity.partition} could not be deleted: ${asError(reason).message}`,
      );
    }
  }

  /**
   * Takes a partition out of service if its log is to be reopened or replaced. That is safe only at the start of a
   * leader epoch: the controller and the leader then ignore everything that was reported about the old log, and
   * followers truncate the records that they received from it and that it could not write.
   */
  async #retire(partition: Partition, current: PartitionImage): Promise<OfflineReplica | undefined> {
    const reason = this.#reasonToRetire(partition, current);
    if (reason === undefined) return undefined;
    await partition.leave();
    return offlineReplica(reason, { durableEnd: partition.log.durableEnd, highWatermark: partition.highWatermark });
  }

  #reasonToRetire(partition: Partition, current: PartitionImage): unknown {
    const isNewEpoch = current.leaderEpoch > partition.leaderEpoch;
    const mayReplace = isDispensable(current, this.options.nodeId);
    // A replica that was held has not fetched in the current epoch.
    const startsFollowing = !this.isHeld && (isNewEpoch || partition.leader === NO_LEADER);
    if (partition.log.hasLostStart === true && startsFollowing && mayReplace)
      return new DamagedLog('its oldest segments have vanished');
    if (!isNewEpoch) return undefined;
    if (this.#approved.delete(partition) && mayReplace) return new DamagedLog('a read found damaged records');
    return logFaultOf(partition.ended) === undefined ? undefined : partition.ended?.cause;
  }

  async #open(
    { name, id, config }: HostedTopic,
    current: PartitionImage,
    state: PartitionState,
    previous: OfflineReplica | undefined,
  ): Promise<Partition> {
    const { index } = current;
    const identity = { topic: name, topicId: id, partition: index };
    const log = await openReplicaLog(this.options, {
      identity,
      config,
      state: current,
      isHeld: this.isHeld,
      previous,
    });
    log.onDamaged = () => this.options.onFault();
    const knownWatermark = previous?.served?.highWatermark ?? this.options.logs.knownWatermark(identity);
    const keepCommitted = (to: Offset): Promise<void> | undefined => this.options.keepCommitted?.(partition, to);
    const options = { topic: name, topicId: id, index, log, config, context: this.options.context, keepCommitted };
    const partition: Partition = await Partition.open(
      { ...options, ...(knownWatermark === undefined ? {} : { knownWatermark }) },
      state,
    );
    return partition;
  }
}

function stateOf(partition: PartitionImage): PartitionState {
  return { ...partition, leaderEpoch: epoch(partition.leaderEpoch) };
}
