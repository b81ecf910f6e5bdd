import type { Epoch, NodeId, Offset, Uuid } from '@trunkline/kernel';
import type { Log } from '@trunkline/broker-log';
import type { TopicConfig } from '@trunkline/broker-metadata';
import type { IsrOutcome, IsrProposal, ReplicationRules } from './leader-replication.js';

/** Notified when a partition's watermark moves, or when it fails, changes leader or is deleted. */
export interface PartitionWatcher {
  moved(): void;
}

/** The metadata of a partition. */
export interface PartitionState {
  readonly leaderEpoch: Epoch;
  readonly partitionEpoch: number;
  /** -1 if there is none. */
  readonly leader: NodeId;
  readonly replicas: readonly NodeId[];
  /** The replicas that a reassignment is adding. Default: none. */
  readonly addingReplicas?: readonly NodeId[];
  readonly isr: readonly NodeId[];
}

/** What a replicated partition needs of its node. */
export interface ReplicationContext extends ReplicationRules {
  /** Monotonic time in milliseconds. */
  monotonicMs(): number;
  /** Called when a partition has an ISR proposal; see {@link IsrProposer.takeProposal}. */
  hasProposal(partition: IsrProposer): void;
  /** A write or a sync of a partition's log has failed. */
  logFailed?(): void;
  /** Writes the node's checkpoint of watermarks and log ends. Rejects if that fails. */
  checkpoint?(): Promise<void> | undefined;
}

/** The options of {@link Partition.open}. */
export interface PartitionOptions {
  readonly topic: string;
  readonly topicId: Uuid;
  readonly index: number;
  readonly log: Log;
  readonly config: TopicConfig;
  readonly context: ReplicationContext;
  /** The high watermark that this replica knew before it was closed, if any. */
  readonly knownWatermark?: Offset;
  /** Called before a follower truncates to an offset below its high watermark. It must not reject. */
  readonly keepCommitted?: (to: Offset) => Promise<void> | undefined;
}

/** A partition that has an ISR to propose. */
export interface IsrProposer {
  readonly topicId: Uuid;
  readonly index: number;
  /** Returns the proposal for the controller, once; undefined if there is none. */
  takeProposal(): IsrProposal | undefined;
  /** Applies the outcome of a proposal. */
  settleProposal(proposal: IsrProposal, outcome: IsrOutcome): void;
}
