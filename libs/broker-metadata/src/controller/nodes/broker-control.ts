import { ApiError, type Decision, type NodeId, type Uuid } from '@trunkline/kernel';
import {
  removeFromIsrsAndElrs,
  electForReturningBroker,
  removeFromIsrs,
  handleLostDirectories,
  leadsAny,
  startNewEpochs,
} from './broker-partitions.js';
import {
  checkDirectories,
  checkNotDuplicate,
  checkFeatures,
  checkBrokerLimit,
  type BrokerRegistration,
  type LivenessContext,
} from './broker-registration.js';
import { MIN_ISR } from '../config-decisions.js';
import { initialMinIsr } from '../../config/cluster-defaults.js';
import type { Features } from '../features.js';
import type { BrokerImage } from '../../image/image.js';
import type { ReplicationState } from '../partitions/partition-change-set.js';
import { CONFIG_RESOURCE_TYPES, type BrokerRegistrationChangeRecord, type MetadataRecord } from '../../records.js';

/** A broker's periodic heartbeat. */
export interface BrokerHeartbeat {
  readonly brokerId: NodeId;
  readonly brokerEpoch: bigint;
  /** The highest offset of the metadata log that it has applied: `image.endOffset - 1`. */
  readonly currentMetadataOffset: number;
  readonly wantFence: boolean;
  readonly wantShutDown: boolean;
  /** Directories that have failed. */
  readonly offlineLogDirs: readonly Uuid[];
}

export interface BrokerHeartbeatAnswer {
  /** The broker has applied its own registration record, and so every change made while it was down. */
  readonly isCaughtUp: boolean;
  readonly isFenced: boolean;
  readonly inControlledShutdown: boolean;
  /** The broker may exit now. */
  readonly shouldShutDown: boolean;
}

/** The state of a broker after a heartbeat. */
type BrokerState = 'fenced' | 'unfenced' | 'controlled-shutdown' | 'shutdown-now';

/** Handles broker registration, heartbeats and fencing, and the resulting partition changes. */
export class BrokerControl {
  constructor(
    private readonly state: ReplicationState,
    private readonly features: Features,
  ) {}

  register(
    registration: BrokerRegistration,
    nextOffset: number,
    context: LivenessContext | undefined,
  ): Decision<MetadataRecord, { readonly brokerEpoch: bigint }> {
    const { previousBrokerEpoch = -1n, heartbeats = false, ...fields } = registration;
    const { brokerId } = fields;
    const before = this.state.brokers.get(brokerId);
    checkBrokerLimit(registration, this.state.brokers);
    checkDirectories(registration, this.state.brokers);
    checkFeatures(`Broker ${brokerId}`, fields.features, this.features.levels);
    checkNotDuplicate(registration, before, context);
    const isSame = before?.incarnationId === fields.incarnationId;
    const hadCleanShutdown = before?.epoch === previousBrokerEpoch;
    const records: MetadataRecord[] = [...this.features.initialize().records];
    if (heartbeats) records.push(...this.#minIsrOfCluster());
    if (!isSame) records.push(...this.#partitionChangesOnRestart(brokerId, heartbeats, hadCleanShutdown));
    // A start that failed after a crash leaves a clean marker, but has not recorded a shutdown.
    const mayHaveLost =
      registration.previousBrokerEpoch !== undefined && !(hadCleanShutdown && before.inControlledShutdown);
    if (!isSame && !heartbeats && mayHaveLost) records.push(...startNewEpochs(this.state, brokerId));
    const brokerEpoch = isSame ? before.epoch : BigInt(nextOffset + records.length);
    records.push({
      kind: 'register-broker',
      ...fields,
      brokerEpoch,
      fenced: isSame ? before.fenced : heartbeats,
      inControlledShutdown: isSame && before.inControlledShutdown,
    });
    if (!isSame) context?.liveness.registered(brokerId, context.nowMs);
    return { records, response: { brokerEpoch } };
  }

  /** Marks a single-node broker as shutting down. It keeps its partitions, because no other broker could take them. */
  beginShutdown(id: NodeId, brokerEpoch: bigint): Decision<MetadataRecord, void> {
    const broker = this.state.brokers.require(id, brokerEpoch);
    return { records: [changeOf(broker, { inControlledShutdown: true })], response: undefined };
  }

  startNewEpoch(id: NodeId, topicId: Uuid, partition: number): Decision<MetadataRecord, void> {
    return { records: startNewEpochs(this.state, id, { topicId, partition }), response: undefined };
  }

  heartbeat(
    request: BrokerHeartbeat,
    nextOffset: number,
    { liveness, nowMs }: LivenessContext,
  ): Decision<MetadataRecord, BrokerHeartbeatAnswer> {
    const broker = this.state.brokers.require(request.brokerId, request.brokerEpoch);
    liveness.heard(broker.id, nowMs, request.currentMetadataOffset);
    const isCaughtUp = BigInt(request.currentMetadataOffset) >= broker.epoch;
    const nextState = this.#nextState(request, broker, isCaughtUp, liveness);
    const records = this.#recordsOf(broker, nextState, request.offlineLogDirs);
    if (nextState === 'unfenced') liveness.unfenced(broker.id);
    if (nextState === 'controlled-shutdown') liveness.goesDown(broker.id, nextOffset + records.length - 1);
    if (nextState === 'shutdown-now') liveness.forget(broker.id);
    const response = {
      isCaughtUp,
      isFenced: nextState === 'fenced' || nextState === 'shutdown-now',
      inControlledShutdown: nextState === 'controlled-shutdown',
      shouldShutDown: nextState === 'shutdown-now',
    };
    return { records, response };
  }

  /** Fences the given brokers in one decision, skipping those that are already fenced. */
  fence(ids: Iterable<NodeId>): Decision<MetadataRecord, readonly NodeId[]> {
    const fenced = [...new Set(ids)].flatMap((id) => {
      const broker = this.state.brokers.get(id);
      return broker === undefined || broker.fenced ? [] : [broker];
    });
    const fencedIds = new Set(fenced.map(({ id }) => id));
    if (fencedIds.size === 0) return { records: [], response: [] };
    const changes = fenced.map((broker) => changeOf(broker, { fenced: true }));
    return { records: [...removeFromIsrs(this.state, fencedIds), ...changes], response: [...fencedIds] };
  }

  unregister(id: NodeId): Decision<MetadataRecord, void> {
    const broker = this.state.brokers.get(id);
    if (broker === undefined) throw new ApiError('BROKER_ID_NOT_REGISTERED', `Broker ${id} is not registered`);
    const removal: MetadataRecord = { kind: 'unregister-broker', brokerId: id, brokerEpoch: broker.epoch };
    return { records: [...removeFromIsrsAndElrs(this.state, id), removal], response: undefined };
  }

  /**
   * Writes min.insync.replicas to the log of a multi-node cluster once. Leaders and controllers both use the value, and
   * nodes started with different values would disagree on which replicas are eligible to lead (KIP-966).
   */
  #minIsrOfCluster(): readonly MetadataRecord[] {
    const { configs, statics } = this.state;
    const [resourceType, name] = [CONFIG_RESOURCE_TYPES.broker, MIN_ISR];
    if (configs.of(resourceType, '').has(name)) return [];
    const value = initialMinIsr(statics.voterIds?.length ?? 0, statics.values);
    return [{ kind: 'config', resourceType, resourceName: '', name, value }];
  }

  #partitionChangesOnRestart(id: NodeId, heartbeats: boolean, hadCleanShutdown: boolean): readonly MetadataRecord[] {
    if (!heartbeats) return electForReturningBroker(this.state, id);
    return hadCleanShutdown ? removeFromIsrs(this.state, new Set([id])) : removeFromIsrsAndElrs(this.state, id);
  }

  #nextState(
    { wantFence, wantShutDown, offlineLogDirs }: BrokerHeartbeat,
    broker: BrokerImage,
    isCaughtUp: boolean,
    liveness: LivenessContext['liveness'],
  ): BrokerState {
    const lost = broker.logDirs.filter((dir) => offlineLogDirs.includes(dir));
    const hasNoDirectory = lost.length === broker.logDirs.length;
    if (broker.fenced) {
      // A broker that was fenced during its shutdown cannot be unfenced. It has to register again.
      if (wantShutDown || broker.inControlledShutdown) return 'shutdown-now';
      return wantFence || !isCaughtUp || lost.length > 0 ? 'fenced' : 'unfenced';
    }
    if (wantFence || hasNoDirectory) return wantShutDown ? 'shutdown-now' : 'fenced';
    if (broker.inControlledShutdown) return this.#canExit(broker, liveness) ? 'shutdown-now' : 'controlled-shutdown';
    if (!wantShutDown) return 'unfenced';
    return leadsAny(this.state, broker.id) ? 'controlled-shutdown' : 'shutdown-now';
  }

  /**
   * Whether all other active brokers have applied the leader changes of this shutdown. A new active controller does not
   * know their offset, so the wait starts again.
   */
  #canExit({ id }: BrokerImage, liveness: LivenessContext['liveness']): boolean {
    const offset = liveness.shutdownOffset(id);
    if (offset === undefined || leadsAny(this.state, id)) return false;
    const others = [...this.state.brokers].filter((other) => other.id !== id && this.state.brokers.isActive(other.id));
    return others.every((other) => liveness.metadataOffset(other.id) >= offset);
  }

  #recordsOf(broker: BrokerImage, nextState: BrokerState, offlineLogDirs: readonly Uuid[]): readonly MetadataRecord[] {
    const { fenced, inControlledShutdown } = broker;
    const online = broker.logDirs.filter((dir) => !offlineLogDirs.includes(dir));
    const lost = online.length === 0 ? [] : broker.logDirs.filter((dir) => offlineLogDirs.includes(dir));
    const isFencedNext = nextState === 'fenced' || nextState === 'shutdown-now';
    const change: RegistrationChange = {
      ...(fenced !== isFencedNext && { fenced: isFencedNext }),
      ...(nextState === 'controlled-shutdown' && !inControlledShutdown && { inControlledShutdown: true }),
      ...(lost.length > 0 && { logDirs: online }),
    };
    const changes = Object.keys(change).length > 0 ? [changeOf(broker, change)] : [];
    if (fenced && !isFencedNext) return [...changes, ...electForReturningBroker(this.state, broker.id)];
    const leaves = !fenced && nextState !== 'unfenced';
    const partitions = leaves
      ? removeFromIsrs(this.state, new Set([broker.id]))
      : handleLostDirectories(this.state, broker.id, lost);
    return [...partitions, ...changes];
  }
}

type RegistrationChange = Omit<BrokerRegistrationChangeRecord, 'kind' | 'brokerId' | 'brokerEpoch'>;

function changeOf({ id, epoch }: BrokerImage, change: RegistrationChange): BrokerRegistrationChangeRecord {
  return { kind: 'broker-registration-change', brokerId: id, brokerEpoch: epoch, ...change };
}
