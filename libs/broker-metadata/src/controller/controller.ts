import {
  ApiError,
  type Clock,
  type Decision,
  type NodeId,
  type Random,
  type ReplicatedState,
  type Uuid,
} from '@trunkline/kernel';
import { AclControl } from '../acls/acl-control.js';
import { QuotaControl } from '../quotas/quota-control.js';
import { ScramControl } from '../scram/scram-control.js';
import { alterPartitions, type AlterPartitions, type AlterPartitionsAnswer } from './partitions/alter-partition.js';
import { BrokerControl, type BrokerHeartbeat, type BrokerHeartbeatAnswer } from './nodes/broker-control.js';
import type { ImpairmentReport } from './nodes/broker-impairments.js';
import type { BrokerLiveness } from './nodes/broker-liveness.js';
import type { BrokerRegistration, LivenessContext } from './nodes/broker-registration.js';
import { Brokers } from './nodes/brokers.js';
import { isCordoned } from './nodes/cordons.js';
import { DecommissionControl } from './nodes/decommission-control.js';
import { MIN_ISR, decideConfigs, definitionsOf, type ConfigAlteration } from './config-decisions.js';
import { withBrokerFacts } from '../config/broker-facts.js';
import type { StaticBrokerConfig } from '../config/effective.js';
import { ConfigBudget } from './config-budget.js';
import { Configs } from './configs.js';
import { checkJobQueueChange, checkJobStoreDowngrade } from './job-queue-rules.js';
import { decideQueueMove } from './queue-moves.js';
import type { MovedQueue } from '../config/job-queues.js';
import { Controllers, type ControllerRegistration } from './nodes/controllers.js';
import {
  balanceLeaders,
  electLeaders,
  electByLogs,
  type ElectLeaders,
  type ElectionOutcome,
} from './partitions/elections.js';
import type { ReplicaLogs } from './partitions/replica-logs.js';
import { demotedBrokers, type Demotions, handleImpairments, type ImpairmentContext } from './partitions/demotions.js';
import { enableAutomaticFeatures, updateFeatures, type FeatureUpdate, type FeatureUsers } from './feature-updates.js';
import { Features } from './features.js';
import type { ConfigResource, TopicImage } from '../image/image.js';
import { withoutElr } from '../image/record-conversions.js';
import { checkMinIsrChange, clearLastKnownElrs } from './partitions/min-isr-changes.js';
import type { ReplicationState } from './partitions/partition-change-set.js';
import { ProducerIds, type ProducerIdBlock } from './producer-ids.js';
import { alterReassignments, type AlterReassignments, type ReassignmentOutcome } from './partitions/reassignments.js';
import { CONFIG_RESOURCE_TYPES, type ConfigRecord, type MetadataRecord } from '../records.js';
import {
  assignReplicasToDirs,
  type AssignReplicasToDirs,
  type AssignedReplica,
} from './partitions/replica-directories.js';
import type { NewTopic } from './topics/topic-decisions.js';
import {
  TopicControl,
  asRejection,
  type CreateTopicOutcome,
  type DeleteTopicOutcome,
  type MorePartitions,
  type MorePartitionsOutcome,
  type Outcome,
  type TopicTarget,
} from './topics/topic-control.js';
import { topicNameFault } from './topics/topic-name.js';
import { Topics } from './topics/topics.js';

export interface ControllerOptions {
  readonly random: Random;
  /** Dates the unclean elections. Without it, they are not recorded as losses. */
  readonly clock?: Pick<Clock, 'nowMs'>;
  /** The static config of the controller's own node, which supplies topic defaults and limits. */
  readonly statics: StaticBrokerConfig;
  /** The node's file system ignores case, so topic names that differ only in case are rejected. Default: false. */
  readonly ignoresCase?: boolean;
  /** Written with the first registration of a new cluster: the users of `format --add-scram`. Default: none. */
  readonly bootstrapRecords?: readonly MetadataRecord[];
}

/** The maximum number of groups, brokers and client metrics subscriptions that have dynamic configs. */
export const RESOURCES_MAX = 10_000;
/** The maximum number of automatic elections in one decision, as in Kafka. */
const ELECTIONS_MAX = 1000;
/** The maximum length of a resource name. */
const RESOURCE_NAME_LENGTH_MAX = 1024;

export interface ConfigOutcome extends Outcome {
  readonly resource: ConfigResource;
}

/** With `validateOnly`, a decision returns its response but no records. */
export interface ValidateOnlyOptions {
  readonly validateOnly?: boolean;
}

/**
 * Decides changes to the cluster's metadata. Each method reads the state and returns records and a response; only
 * `replay` changes the state. The class is synchronous and pure: it has no timers or disk, and is given the time
 * and its random source.
 *
 * A decision is valid only for the state that it read. Replay its records before making the next one.
 */
export class Controller implements ReplicatedState<MetadataRecord> {
  readonly acls: AclControl;
  readonly quotas = new QuotaControl();
  readonly scram: ScramControl;
  readonly decommissions: DecommissionControl;
  readonly #brokers = new Brokers((id) => isCordoned(this.#configs, id));
  readonly #controllers = new Controllers();
  readonly #topics = new Topics();
  readonly #configs = new Configs(this.#topics);
  readonly #producerIds = new ProducerIds();
  readonly #features = new Features();
  readonly #topicControl: TopicControl;
  readonly #replication: ReplicationState;
  readonly #brokerControl: BrokerControl;
  #nextOffset = 0;

  constructor(private readonly options: ControllerOptions) {
    const { statics, random, clock, ignoresCase } = options;
    this.acls = new AclControl(random);
    this.scram = new ScramControl(this.#configs, random);
    this.#topicControl = new TopicControl(
      this.#topics,
      this.#brokers,
      this.#controllers,
      this.#configs,
      statics,
      random,
      ignoresCase,
    );
    this.#replication = { topics: this.#topics, brokers: this.#brokers, configs: this.#configs, statics, clock };
    this.#brokerControl = new BrokerControl(this.#replication, this.#features);
    this.decommissions = new DecommissionControl(this.#replication, this.#brokerControl);
  }

  /** The offset the next record will have. */
  get nextOffset(): number {
    return this.#nextOffset;
  }

  replay(record: MetadataRecord): void {
    this.#configs.replay(record); // Before the topics, because it looks up the name of a deleted topic.
    this.#topics.replay(record);
    this.#brokers.replay(record);
    this.#controllers.replay(record);
    this.#producerIds.replay(record);
    this.#features.replay(record);
    this.acls.replay(record);
    this.quotas.replay(record);
    this.scram.replay(record);
    this.#nextOffset += 1;
  }

  /** Sets the next offset, for example after replaying a snapshot, whose records have no log offsets. */
  continueAt(offset: number): void {
    this.#nextOffset = offset;
  }

  /** Creates topics independently of each other. A duplicate name gets one INVALID_REQUEST outcome. */
  createTopics(
    requested: readonly NewTopic[],
    validation: ValidateOnlyOptions = {},
  ): Decision<MetadataRecord, readonly CreateTopicOutcome[]> {
    const { unique, duplicates } = splitDuplicates(requested, ({ name }) => name);
    const decision = this.#topicControl.create(unique);
    const duplicateOutcomes = duplicates.map((name): CreateTopicOutcome => ({
      name,
      error: new ApiError('INVALID_REQUEST', `Topic ${name} is listed more than once`),
      topicId: undefined,
      partitionCount: -1,
      replicationFactor: -1,
    }));
    return dropRecordsIfValidating(
      { records: decision.records, response: [...decision.response, ...duplicateOutcomes] },
      validation,
    );
  }

  /** Deletes topics by name or id, independently. If a topic is listed twice, only its first entry succeeds. */
  deleteTopics(targets: readonly TopicTarget[]): Decision<MetadataRecord, readonly DeleteTopicOutcome[]> {
    return this.#topicControl.delete(targets);
  }

  /** Adds partitions to topics, independently. A duplicate name gets one INVALID_REQUEST outcome. */
  createPartitions(
    requested: readonly MorePartitions[],
    validation: ValidateOnlyOptions = {},
  ): Decision<MetadataRecord, readonly MorePartitionsOutcome[]> {
    const { unique, duplicates } = splitDuplicates(requested, ({ name }) => name);
    const decision = this.#topicControl.grow(unique);
    const duplicateOutcomes = duplicates.map((name) => ({
      name,
      error: new ApiError('INVALID_REQUEST', `Topic ${name} is listed more than once`),
    }));
    return dropRecordsIfValidating(
      { records: decision.records, response: [...decision.response, ...duplicateOutcomes] },
      validation,
    );
  }

  /** Alters configs, independently for each resource. The caller must not list a resource twice. */
  alterConfigs(
    alterations: readonly ConfigAlteration[],
    validation: ValidateOnlyOptions = {},
  ): Decision<MetadataRecord, readonly ConfigOutcome[]> {
    const records: ConfigRecord[] = [];
    const budget = new ConfigBudget(this.#configs, this.options.statics);
    const response = alterations.map((alteration): ConfigOutcome => {
      const { resource } = alteration;
      try {
        definitionsOf(resource.type);
        this.#checkResource(resource);
        const changes = decideConfigs(alteration, this.#configs, this.#staticsFor(resource));
        checkJobQueueChange(changes, this.#configs);
        checkMinIsrChange(this.#replication, records, changes);
        budget.reserve(changes);
        records.push(...changes);
        return { resource, error: undefined };
      } catch (reason) {
        return { resource, error: asRejection(reason) };
      }
    });
    const all = [...records, ...this.#clearedElrs(records)];
    return dropRecordsIfValidating({ records: all, response }, validation);
  }

  /** Marks a plain topic as a queue whose jobs begin at `start`, or without it finishes that queue's import. */
  moveQueue(topicId: Uuid, start?: Omit<MovedQueue, 'stage'>): Decision<MetadataRecord, undefined> {
    const topic = this.#topics.byId(topicId);
    if (topic === undefined) throw new ApiError('UNKNOWN_TOPIC_ID', `There is no topic with the id ${topicId}`);
    return { records: decideQueueMove(topic, start, this.#configs), response: undefined };
  }

  /**
   * Registers a broker, and initialises the feature levels of a new cluster. The broker epoch is the offset of the
   * registration record, so it increases with each start. Registering the same incarnation again keeps its epoch and
   * state (KAFKA-16757). With `heartbeats` the broker starts fenced, and without proof of a clean shutdown it is
   * removed from every ISR and ELR. The caller must check the cluster id.
   *
   * @throws {ApiError} DUPLICATE_BROKER_REGISTRATION while another process with the id has a session;
   * INVALID_REGISTRATION for invalid or foreign directories; UNSUPPORTED_VERSION if it does not support the cluster's
   * feature levels; POLICY_VIOLATION if it was decommissioned.
   */
  registerBroker(
    registration: BrokerRegistration,
    context?: LivenessContext,
  ): Decision<MetadataRecord, { readonly brokerEpoch: bigint }> {
    const admission = this.decommissions.admit(registration);
    const { records, response } = this.#brokerControl.register(registration, this.#nextOffset, context);
    return this.#withBootstrap({ records: [...records, ...admission], response });
  }

  /** Registers a controller (KIP-919). Throws UNSUPPORTED_VERSION or INVALID_REGISTRATION. */
  registerController(registration: ControllerRegistration): Decision<MetadataRecord, void> {
    return this.#withBootstrap(this.#controllers.register(registration, this.#features.levels));
  }

  /** Marks a broker without heartbeats as shutting down. Throws STALE_BROKER_EPOCH. */
  beginBrokerShutdown(id: NodeId, brokerEpoch: bigint): Decision<MetadataRecord, void> {
    return this.#brokerControl.beginShutdown(id, brokerEpoch);
  }

  /** Starts a new leader epoch in a partition of a single node that has found a loss after its registration. */
  startNewEpoch(id: NodeId, topicId: Uuid, partition: number): Decision<MetadataRecord, void> {
    return this.#brokerControl.startNewEpoch(id, topicId, partition);
  }

  /**
   * Handles a heartbeat. The broker is unfenced once it has applied its own registration, and may ask to be fenced or
   * to shut down. In a controlled shutdown its partitions get new leaders first, and it may exit once all other brokers
   * have applied those changes. Throws STALE_BROKER_EPOCH, after which the broker must register again.
   */
  brokerHeartbeat(
    request: BrokerHeartbeat,
    liveness: BrokerLiveness,
    nowMs: number,
  ): Decision<MetadataRecord, BrokerHeartbeatAnswer> {
    const decision = this.#brokerControl.heartbeat(request, this.#nextOffset, { liveness, nowMs });
    return this.decommissions.reconcile(request.brokerId, decision);
  }

  /** Fences the brokers, removes them from every ISR and elects new leaders. Returns those that were not yet fenced. */
  fenceBrokers(ids: Iterable<NodeId>): Decision<MetadataRecord, readonly NodeId[]> {
    return this.#brokerControl.fence(ids);
  }

  /** Fences every broker whose session has expired. Call it again at `liveness.wakeAtMs`. */
  fenceExpiredBrokers(liveness: BrokerLiveness, nowMs: number): Decision<MetadataRecord, readonly NodeId[]> {
    const expired = liveness.expired(nowMs);
    const decision = this.#brokerControl.fence(expired);
    for (const id of expired) liveness.forget(id);
    return decision;
  }

  /**
   * Removes a broker without the checks of `decommissions.unregister`. Its replicas stay assigned to it until they are
   * reassigned. Throws BROKER_ID_NOT_REGISTERED.
   */
  unregisterBroker(id: NodeId): Decision<MetadataRecord, void> {
    return this.#brokerControl.unregister(id);
  }

  /**
   * Changes ISRs at their leader's request, and completes reassignments whose new replicas are all in sync.
   *
   * Throws STALE_BROKER_EPOCH for the request. The errors of a single partition are NOT_CONTROLLER if the leader's
   * epochs are ahead of this node's; FENCED_LEADER_EPOCH or INVALID_UPDATE_VERSION if they are stale;
   * NEW_LEADER_ELECTED if the change removed the leader; INELIGIBLE_REPLICA, INVALID_REQUEST, UNKNOWN_TOPIC_ID and
   * UNKNOWN_TOPIC_OR_PARTITION.
   */
  alterPartitions(request: AlterPartitions): Decision<MetadataRecord, AlterPartitionsAnswer> {
    return alterPartitions(this.#replication, request);
  }

  /**
   * Elects leaders. The errors of a single partition are ELECTION_NOT_NEEDED, PREFERRED_LEADER_NOT_AVAILABLE,
   * ELIGIBLE_LEADERS_NOT_AVAILABLE and UNKNOWN_TOPIC_OR_PARTITION. An unclean election may lose records.
   */
  electLeaders(
    request: ElectLeaders,
    context?: ImpairmentContext,
  ): Decision<MetadataRecord, readonly ElectionOutcome[]> {
    return electLeaders(this.#replication, request, demotedBrokers(this.#replication, context));
  }

  /** Moves leaderships and shrinks ISRs around silent links and full disks. Throws STALE_BROKER_EPOCH. */
  reportImpairments(report: ImpairmentReport, context: ImpairmentContext): Decision<MetadataRecord, Demotions> {
    return handleImpairments(this.#replication, report, context);
  }

  /** Returns leadership to preferred replicas that are in sync. The response is true if the limit was reached. */
  balanceLeaders(context?: ImpairmentContext): Decision<MetadataRecord, boolean> {
    return balanceLeaders(this.#replication, ELECTIONS_MAX, demotedBrokers(this.#replication, context));
  }

  /**
   * Elects leaders outside the ISR and ELR: the replica that a comparison of `logs` chooses, or else the best one if
   * the topic allows unclean elections. The response is true if the limit was reached.
   */
  electUncleanLeaders(logs?: ReplicaLogs, context?: LivenessContext): Decision<MetadataRecord, boolean> {
    return electByLogs(this.#replication, ELECTIONS_MAX, logs, context);
  }

  /**
   * Starts, replaces and cancels reassignments. The errors of a single partition are INVALID_REPLICA_ASSIGNMENT,
   * INVALID_REPLICATION_FACTOR, NO_REASSIGNMENT_IN_PROGRESS and UNKNOWN_TOPIC_OR_PARTITION. A reassignment completes in
   * {@link alterPartitions}; `listReassignments` lists those in progress.
   */
  alterReassignments(request: AlterReassignments): Decision<MetadataRecord, readonly ReassignmentOutcome[]> {
    return alterReassignments(this.#replication, request);
  }

  /**
   * Records the directories of a broker's replicas. Throws STALE_BROKER_EPOCH. The errors of a single replica are
   * UNKNOWN_TOPIC_ID, UNKNOWN_TOPIC_OR_PARTITION, and NOT_LEADER_OR_FOLLOWER if the broker does not host the partition.
   */
  assignReplicasToDirs(request: AssignReplicasToDirs): Decision<MetadataRecord, readonly AssignedReplica[]> {
    return assignReplicasToDirs(this.#replication, request);
  }

  /**
   * Changes feature levels atomically. `voters` are the controllers that must have registered support for the new
   * levels. Throws INVALID_UPDATE_VERSION or INVALID_REQUEST.
   */
  updateFeatures(
    updates: readonly FeatureUpdate[],
    { voters = [], ...validation }: ValidateOnlyOptions & { readonly voters?: readonly NodeId[] } = {},
  ): Decision<MetadataRecord, void> {
    checkJobStoreDowngrade(updates, this.#configs);
    return dropRecordsIfValidating(updateFeatures(this.#features, this.#featureUsers(voters), updates), validation);
  }

  /** Finalizes the automatic features that all brokers and `voters` support, and returns their names. */
  enableAutomaticFeatures(voters: readonly NodeId[] = []): Decision<MetadataRecord, readonly string[]> {
    return enableAutomaticFeatures(this.#features, this.#featureUsers(voters));
  }

  /** Gives a broker a block of producer ids. Throws STALE_BROKER_EPOCH. */
  allocateProducerIds(id: NodeId, brokerEpoch: bigint): Decision<MetadataRecord, ProducerIdBlock> {
    this.#brokers.require(id, brokerEpoch);
    return this.#producerIds.allocate(id, brokerEpoch);
  }

  /** Feature levels and controller registrations are never removed, so this happens once in a cluster's life. */
  #withBootstrap<T>(decision: Decision<MetadataRecord, T>): Decision<MetadataRecord, T> {
    if (this.#features.isSet('metadata.version') || this.#controllers.size > 0)
      return this.scram.withDecoySecret(decision);
    const records = [...decision.records, ...(this.options.bootstrapRecords ?? [])];
    return this.scram.withDecoySecret({ ...decision, records });
  }

  #featureUsers(voters: readonly NodeId[]): FeatureUsers {
    const controllers = voters.map((id) => ({ id, features: this.#controllers.get(id)?.features }));
    return { brokers: this.#brokers, controllers, kraftVersion: voters.length > 0 ? 1 : 0 };
  }

  /** Clears the ELRs when min.insync.replicas changes, because their members were eligible only under the old value. */
  #clearedElrs(records: readonly ConfigRecord[]): readonly MetadataRecord[] {
    const changed = records.filter(({ name }) => name === MIN_ISR);
    const names = changed.map((record) =>
      record.resourceType === CONFIG_RESOURCE_TYPES.topic ? record.resourceName : '',
    );
    const isAffected = ({ partitions }: TopicImage): boolean => partitions.some((item) => withoutElr(item) !== item);
    return names.flatMap((topicName): readonly MetadataRecord[] => {
      const topics = [...this.#topics].filter(({ name }) => topicName === '' || name === topicName);
      const cleared = topics.some(isAffected) ? [{ kind: 'clear-elr', topicName } as const] : [];
      return [...cleared, ...topics.flatMap(clearLastKnownElrs)];
    });
  }

  /** Brokers do not report their static configs, so this node's values are used for other brokers too. */
  #staticsFor({ type, name }: ConfigResource): StaticBrokerConfig {
    const { statics } = this.options;
    if (type !== CONFIG_RESOURCE_TYPES.broker || name === '') return statics;
    return withBrokerFacts(statics, this.#brokers.get(Number(name) as NodeId));
  }

  #checkResource({ type, name }: ConfigResource): void {
    if (name === '' && type !== CONFIG_RESOURCE_TYPES.broker) {
      throw new ApiError('INVALID_REQUEST', 'The resource name is empty; only brokers have a cluster-wide default');
    }
    if (name.length > RESOURCE_NAME_LENGTH_MAX) {
      throw new ApiError(
        'INVALID_REQUEST',
        `The name of the resource is longer than ${RESOURCE_NAME_LENGTH_MAX} characters`,
      );
    }
    if (type === CONFIG_RESOURCE_TYPES.topic) this.#checkTopicExists(name);
    else this.#checkResourceLimit({ type, name });
    if (type === CONFIG_RESOURCE_TYPES.broker && name !== '') {
      if (!/^\d{1,10}$/.test(name))
        throw new ApiError('INVALID_REQUEST', 'The name of a broker resource must be a broker id');
      if (this.#brokers.get(Number(name) as NodeId) === undefined) {
        throw new ApiError('INVALID_REQUEST', `There is no broker ${name}`);
      }
    }
  }

  /** Groups and subscriptions can have configs without existing, so their number needs a limit of its own. */
  #checkResourceLimit({ type, name }: ConfigResource): void {
    if (this.#configs.resourceCount < RESOURCES_MAX + this.#topics.size || this.#configs.of(type, name).size > 0)
      return;
    throw new ApiError(
      'POLICY_VIOLATION',
      `${RESOURCES_MAX} groups and other resources already have configs, which is the maximum; delete unused ones`,
    );
  }

  #checkTopicExists(name: string): void {
    const problem = topicNameFault(name);
    if (problem !== undefined) throw new ApiError('INVALID_TOPIC_EXCEPTION', problem);
    if (this.#topics.byName(name) !== undefined) return;
    throw new ApiError('UNKNOWN_TOPIC_OR_PARTITION', `There is no topic ${name}`);
  }
}

/** Splits a request into the items with a unique key and the keys that are duplicated, in order of first occurrence. */
function splitDuplicates<T>(
  requested: readonly T[],
  keyOf: (item: T) => string,
): { readonly unique: readonly T[]; readonly duplicates: readonly string[] } {
  const groups = Map.groupBy(requested, keyOf);
  const unique = [...groups.values()].flatMap((group) => (group.length === 1 ? group : []));
  const duplicates = [...groups].flatMap(([key, { length }]) => (length > 1 ? [key] : []));
  return { unique, duplicates };
}

function dropRecordsIfValidating<T>(
  decision: Decision<MetadataRecord, T>,
  { validateOnly = false }: ValidateOnlyOptions,
): Decision<MetadataRecord, T> {
  return validateOnly ? { records: [], response: decision.response } : decision;
}
