import { type Clock, invariant, type NodeId, type Uuid } from '@trunkline/kernel';
import type { Brokers } from '../nodes/brokers.js';
import { topicConfigText, type StaticBrokerConfig } from '../../config/effective.js';
import { logLossRecord } from '../../config/log-losses.js';
import type { Configs } from '../configs.js';
import { directoryOfNew, hasDirectory } from '../nodes/directories.js';
import type { PartitionImage, TopicImage } from '../../image/image.js';
import { changedPartition } from '../../image/record-conversions.js';
import { changePartition, type PartitionRules, type PartitionUpdate } from './partition-changes.js';
import {
  CONFIG_RESOURCE_TYPES,
  LEADER_RECOVERY_STATES,
  type MetadataRecord,
  type PartitionChangeRecord,
} from '../../records.js';
import type { Topics } from '../topics/topics.js';

/** The state that partition decisions read. */
export interface ReplicationState {
  readonly topics: Topics;
  readonly brokers: Brokers;
  readonly configs: Configs;
  readonly statics: StaticBrokerConfig;
  readonly clock?: Pick<Clock, 'nowMs'> | undefined;
}

/** Brokers whose state changes in the same decision, so that it has not been replayed yet. */
export interface PendingBrokerChanges {
  readonly going?: ReadonlySet<NodeId>;
  readonly coming?: NodeId;
}

interface TopicRules extends PartitionRules {
  readonly isUncleanAllowed: boolean;
}

/**
 * Collects the partition changes of one decision. A second change to a partition is based on the result of the first,
 * so that the epochs of each record are correct.
 */
export class PartitionChangeSet {
  readonly records: MetadataRecord[] = [];
  /** Maps each changed partition's state at the start of the decision to its current state. */
  readonly #changed = new Map<PartitionImage, PartitionImage>();
  readonly #rules = new Map<Uuid, TopicRules>();

  constructor(
    private readonly state: ReplicationState,
    private readonly pending: PendingBrokerChanges = {},
  ) {}

  partition(topic: TopicImage, index: number): PartitionImage | undefined {
    const before = topic.partitions[index];
    return before && (this.#changed.get(before) ?? before);
  }

  /** Yields every partition in its current state. */
  *partitions(): Generator<readonly [TopicImage, PartitionImage], void, void> {
    for (const topic of this.state.topics) {
      for (const before of topic.partitions) yield [topic, this.#changed.get(before) ?? before];
    }
  }

  /** Applies an update and returns its record, or undefined if nothing changes. */
  change(topic: TopicImage, partition: PartitionImage, update: PartitionUpdate): PartitionChangeRecord | undefined {
    const record = changePartition(topic.id, partition, update, this.#rulesOf(topic));
    if (record === undefined) return undefined;
    const before = topic.partitions[partition.index];
    invariant(before !== undefined, 'a partition that changes belongs to its topic');
    this.records.push(record);
    this.#changed.set(before, changedPartition(partition, record));
    const mayLose = isUncleanElection(partition, update, record) || this.#mayLackUnsynced(topic, partition, record);
    if (mayLose && update.chosen === undefined) this.recordLoss(topic, partition);
    return record;
  }

  /** Whether the last known leader returns from a crash to a log whose records are read before they are synced. */
  #mayLackUnsynced(
    topic: TopicImage,
    { leader: before, lastKnownElr, leaderRecoveryState }: PartitionImage,
    record: PartitionChangeRecord,
  ): boolean {
    const { leader } = record;
    if (leader === undefined || before >= 0 || leader !== lastKnownElr[0]) return false;
    if ((record.leaderRecoveryState ?? leaderRecoveryState) !== LEADER_RECOVERY_STATES.recovering) return false;
    return !this.syncs(topic);
  }

  /** Whether the topic's records are synced before they are acknowledged. */
  syncs({ name }: TopicImage): boolean {
    return topicConfigText(this.state.configs, this.state.statics, name, 'trunkline.flush') === 'group-commit';
  }

  /** Records that the partition may have lost records up to its leader epoch. */
  recordLoss({ name }: TopicImage, { index, leaderEpoch }: PartitionImage): void {
    const { clock, configs } = this.state;
    if (clock === undefined) return;
    const loss = { leaderEpoch, timeMs: clock.nowMs() };
    this.records.push(logLossRecord(name, configs.of(CONFIG_RESOURCE_TYPES.topic, name), index, loss));
  }

  /** min.insync.replicas of the topic. */
  minIsrOf(topic: TopicImage): number {
    return this.#rulesOf(topic).minIsr;
  }

  /** Whether the topic has unclean.leader.election.enable set. */
  allowsUnclean(topic: TopicImage): boolean {
    return this.#rulesOf(topic).isUncleanAllowed;
  }

  /** Returns `unclean` if the topic allows it, otherwise `online`. */
  electionOf(topic: TopicImage): 'online' | 'unclean' {
    return this.allowsUnclean(topic) ? 'unclean' : 'online';
  }

  #rulesOf(topic: TopicImage): TopicRules {
    return this.#rules.getOrInsertComputed(topic.id, () => {
      const { brokers, configs, statics } = this.state;
      const text = (name: string): string => topicConfigText(configs, statics, topic.name, name) ?? '';
      return {
        minIsr: Number(text('min.insync.replicas')),
        comparesLogs: true,
        isUncleanAllowed: text('unclean.leader.election.enable').trim().toLowerCase() === 'true',
        isActive: (id) => {
          if (this.pending.going?.has(id) === true) return false;
          return brokers.isActive(id) || this.pending.coming === id;
        },
        hasDirectory: (id, directory) => {
          const broker = brokers.get(id);
          return broker !== undefined && hasDirectory(broker, directory);
        },
        directoryOfNew: (id) => directoryOfNew(brokers.get(id)),
      };
    });
  }
}

function isUncleanElection(
  { isr, elr }: PartitionImage,
  { election }: PartitionUpdate,
  { leader, directories }: PartitionChangeRecord,
): boolean {
  if ((election !== 'unclean' && election !== 'any') || leader === undefined || leader < 0) return false;
  const hasNewDisk = election === 'any' && directories !== undefined;
  return hasNewDisk || !(isr.includes(leader) || elr.includes(leader));
}
