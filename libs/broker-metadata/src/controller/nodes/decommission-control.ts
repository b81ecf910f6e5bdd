import { ApiError, type Decision, type NodeId } from '@trunkline/kernel';
import type { DECOMMISSION_STEPS } from '@trunkline/kafka-protocol';
import type { PartitionImage } from '../../image/image.js';
import type { MetadataRecord } from '../../records.js';
import type { ReplicationState } from '../partitions/partition-change-set.js';
import type { BrokerControl, BrokerHeartbeatAnswer } from './broker-control.js';
import type { BrokerRegistration } from './broker-registration.js';
import {
  type DecommissionStage,
  isRemovedDirectory,
  removedDirectoryRecords,
  resetRecords,
  stageOf,
  stageRecords,
} from './decommission-records.js';

type Step = (typeof DECOMMISSION_STEPS)[number];
type HeartbeatDecision = Decision<MetadataRecord, BrokerHeartbeatAnswer>;

export interface DecommissionStatus {
  readonly stage: DecommissionStage;
  /** The topics that have a replica on the node. */
  readonly topics: readonly string[];
}

const TOPICS_SHOWN_MAX = 5;

/** Decides whether a node may leave the cluster, and keeps it out afterwards. It rejects with POLICY_VIOLATION. */
export class DecommissionControl {
  constructor(
    private readonly state: ReplicationState,
    private readonly brokerControl: BrokerControl,
  ) {}

  /** Takes one step of a decommission. Each step may be repeated. */
  step(id: NodeId, step: Step, voters: readonly NodeId[]): Decision<MetadataRecord, DecommissionStatus> {
    const topics = this.#topicsOn(id);
    const stage = this.#stageAfter(id, step, topics, voters.includes(id));
    const response = { stage, topics };
    if (step === 'describe') return { records: [], response };
    return { records: step === 'finish' ? this.#removal(id) : stageRecords(this.state.configs, id, stage), response };
  }

  /** Unregisters a broker unless that could lose records. For a cordoned broker, it finishes the decommission. */
  unregister(id: NodeId): Decision<MetadataRecord, void> {
    const decision = this.brokerControl.unregister(id);
    if (stageOf(this.state.configs, id) !== 'none') {
      requireNoReplicas(id, this.#topicsOn(id));
      return { ...decision, records: this.#removal(id) };
    }
    const lost = this.#topicsOn(id, ({ isr, elr }) => [...isr, ...elr].every((other) => other === id));
    if (lost.length === 0) return decision;
    const advice = 'reassign those partitions while it runs, or delete the topics';
    throw rejection(`Node ${id} may have the only copy of records of ${listed(lost)}; ${advice}`);
  }

  /** Rejects a broker with a directory of a removed node. Otherwise returns the records that follow its registration. */
  admit({ brokerId, logDirs, heartbeats = false }: BrokerRegistration): readonly MetadataRecord[] {
    const { configs, brokers } = this.state;
    // A single node can only have inherited decommissions, with the metadata of a cluster.
    if (!heartbeats) return resetRecords(configs);
    // The metadata may show a removed directory as registered again. It may then hold replicas, so it is admitted.
    const registered = brokers.get(brokerId)?.logDirs ?? [];
    if (logDirs.every((dir) => !isRemovedDirectory(configs, dir) || registered.includes(dir))) return [];
    throw rejection(`Node ${brokerId} was decommissioned`);
  }

  /**
   * Amends the heartbeat of a broker that has registered with a removed id. A replacement loses the cordon. If the
   * metadata shows the removed node itself as registered, it is unregistered again once it has no replicas.
   */
  reconcile(id: NodeId, heartbeat: HeartbeatDecision): HeartbeatDecision {
    const { configs, brokers } = this.state;
    if (stageOf(configs, id) !== 'removed') return heartbeat;
    const isReplacement = !brokers.get(id)!.logDirs.some((dir) => isRemovedDirectory(configs, dir));
    if (!isReplacement && this.#topicsOn(id).length === 0) {
      return { records: this.#removal(id), response: { ...heartbeat.response, isFenced: true } };
    }
    const records = [...heartbeat.records, ...stageRecords(configs, id, isReplacement ? 'none' : 'leaving')];
    return { ...heartbeat, records };
  }

  #stageAfter(id: NodeId, step: Step, topics: readonly string[], isVoter: boolean): DecommissionStage {
    const { configs, brokers } = this.state;
    const stage = stageOf(configs, id);
    if (step === 'describe') return stage;
    if (!isVoter && brokers.get(id) === undefined && topics.length === 0) {
      if (stage === 'none') throw rejection(`Node ${id} is not part of the cluster`);
      if (stage === 'removed' && step !== 'cancel') return stage;
      if (stage === 'removed') throw rejection(`Node ${id} is already decommissioned; add it again as a new node`);
    }
    if (step === 'start') {
      if ([...brokers].some((other) => other.id !== id && !brokers.isCordoned(other.id))) {
        return stage === 'removing' ? stage : 'leaving';
      }
      throw rejection(`No broker could take replicas without node ${id}; add a broker first`);
    }
    if (step === 'cancel') {
      if (stage !== 'removing') return 'none';
      throw rejection(`Node ${id} is already being removed; finish the decommission, and add it again as a new node`);
    }
    if (stage === 'none') throw rejection(`The decommission of node ${id} was cancelled`);
    requireNoReplicas(id, topics);
    if (step === 'commit') return 'removing';
    if (isVoter) throw rejection(`Node ${id} is still a voter; remove its vote first`);
    return 'removed';
  }

  /** The cordon stays, because `stageOf` reads the stage of a node only while it is cordoned. */
  #removal(id: NodeId): readonly MetadataRecord[] {
    const { configs, brokers } = this.state;
    const broker = brokers.get(id);
    const stage = stageRecords(configs, id, 'removed');
    if (broker === undefined) return stage;
    return [...stage, ...removedDirectoryRecords(configs, broker), ...this.brokerControl.unregister(id).records];
  }

  #topicsOn(id: NodeId, matches: (partition: PartitionImage) => boolean = () => true): string[] {
    return [...this.state.topics]
      .filter(({ partitions }) => partitions.some((one) => one.replicas.includes(id) && matches(one)))
      .map(({ name }) => name);
  }
}

function requireNoReplicas(id: NodeId, topics: readonly string[]): void {
  if (topics.length > 0) throw rejection(`Node ${id} still has replicas of ${listed(topics)}; reassign them first`);
}

function listed(topics: readonly string[]): string {
  const more = topics.length > TOPICS_SHOWN_MAX ? ` and ${topics.length - TOPICS_SHOWN_MAX} more` : '';
  return topics.slice(0, TOPICS_SHOWN_MAX).join(', ') + more;
}

function rejection(message: string): ApiError {
  return new ApiError('POLICY_VIOLATION', message);
}
