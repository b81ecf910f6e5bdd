import { asError, type Timer, type Uuid } from '@trunkline/kernel';
import type { LogIdentity, LogManager } from '@trunkline/broker-log';
import { directoryIn, type PartitionImage, RESERVED_DIRECTORIES } from '@trunkline/broker-metadata';
import { AssignReplicasToDirs } from '@trunkline/kafka-protocol';
import { type Assignment, ASSIGNMENTS_MAX, directoriesOf } from '../../directories/directory-assignments.js';
import type { ReplicaFault } from '../replica-faults.js';
import type { ReplicaManager } from '../replica-manager.js';
import type { ReplicationPeers } from '../replication.js';
import { RepairSources, type RepairSourcesOptions } from './repair-sources.js';

/** What recovery needs of the data directories. */
export interface RecoveryDirectories {
  readonly online: readonly { readonly logs: LogManager }[];
  /** The logs of the directory that holds a replica; undefined if it has no directory yet. */
  logsOf(identity: LogIdentity): LogManager | undefined;
}

export interface ReplicaRecoveryOptions extends ReplicationPeers, RepairSourcesOptions {
  readonly replicas: ReplicaManager;
  readonly directories: RecoveryDirectories;
}

const ROUND_MS = 500;
const CONTROLLER_TIMEOUT_MS = 5000;

/**
 * Brings back the replicas of this node that are damaged, or that failed for lack of space.
 *
 * It reports such a replica to the controller as being in the directory `lost`. The controller then starts a new leader
 * epoch, and removes the replica from the ISR and the ELR unless it is the last one in sync. The {@link ReplicaManager}
 * replaces or reopens the log when it sees that epoch. No step depends on memory, so a crash only delays the recovery.
 */
export class ReplicaRecovery {
  readonly #sources: RepairSources;
  /** The leader epoch in which the controller accepted each report. This node may see the outcome much later. */
  #reported = new Map<string, number>();
  #timer: Timer | undefined;
  #round: Promise<void> | undefined;
  /** Whether another round has to follow the current one. */
  #isDue = false;
  #isVerifying = false;
  #closed = false;

  constructor(private readonly options: ReplicaRecoveryOptions) {
    this.#sources = new RepairSources(options);
    options.replicas.onFault = () => this.#schedule(0);
    this.#schedule(0);
  }

  /** Starts no further round. */
  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
  }

  /** Rounds run only while there is something to recover. */
  #schedule(delayMs: number): void {
    this.#isDue = true;
    if (this.#closed || this.#timer !== undefined || this.#round !== undefined) return;
    const { clock, logger } = this.options;
    this.#timer = clock.after(delayMs, () => {
      this.#timer = undefined;
      this.#isDue = false;
      this.#round = Promise.resolve()
        .then(() => this.#runRound())
        .catch((reason: unknown) => logger.debug(`a round of replica recovery failed: ${asError(reason).message}`))
        .finally(() => {
          this.#round = undefined;
          if (this.#isDue) this.#schedule(ROUND_MS);
        });
    });
  }

  async #runRound(): Promise<void> {
    const { replicas, directories } = this.options;
    const faults = [...replicas.faults()];
    const hasDamage = [...replicas.partitions()].some(({ log }) => log.isDamaged === true);
    const hasCopies = directories.online.some(({ logs }) => logs.damagedCopies.all.length > 0);
    if (faults.length > 0 || hasDamage || hasCopies) this.#isDue = true;
    if (hasDamage && !this.#isVerifying) void this.#approveRepairs();
    await this.#report(faults);
    await this.#releaseCopies();
  }

  /** Runs beside the rounds, one partition at a time, because it reads whole logs. Never rejects. */
  async #approveRepairs(): Promise<void> {
    const { replicas } = this.options;
    this.#isVerifying = true;
    for (const partition of replicas.partitions()) {
      if (this.#closed || partition.log.isDamaged !== true || partition.ended !== undefined) continue;
      if (await this.#sources.hasHealthyReplica(partition)) replicas.approveRepair(partition);
    }
    this.#isVerifying = false;
  }

  async #report(faults: readonly ReplicaFault[]): Promise<void> {
    const { controller, nodeId: brokerId, brokerEpoch } = this.options;
    const probes = new Map<LogManager, Promise<boolean>>();
    const assignments: Assignment[] = [];
    const reported = new Map<string, number>();
    for (const fault of faults) {
      const { topicId, partition: partitionIndex } = fault.identity;
      const key = `${topicId} ${partitionIndex}`;
      const state = this.#stateOf(fault.identity);
      if (state === undefined) continue;
      if (this.#reported.get(key) !== state.leaderEpoch) {
        if (assignments.length === ASSIGNMENTS_MAX) continue;
        const directory = await this.#directoryToReport(fault, state, probes);
        if (directory === undefined) continue;
        assignments.push({ topicId, partitionIndex, directory });
      }
      reported.set(key, state.leaderEpoch);
    }
    if (assignments.length === 0 || this.#closed) return;
    const request = { brokerId, brokerEpoch: brokerEpoch(), directories: directoriesOf(assignments) };
    const { errorCode } = await controller.request(AssignReplicasToDirs, request, CONTROLLER_TIMEOUT_MS);
    if (errorCode === 0) this.#reported = reported;
  }

  /** Undefined while there is nothing that the controller could do for the replica. */
  async #directoryToReport(
    { identity, fault }: ReplicaFault,
    state: PartitionImage,
    probes: Map<LogManager, Promise<boolean>>,
  ): Promise<Uuid | undefined> {
    const { nodeId } = this.options;
    const { lost, unassigned } = RESERVED_DIRECTORIES;
    if (state.isr.length === 0) {
      // The metadata may show even the last in-sync replica as removed. That replica has to become electable again.
      if (state.elr.includes(nodeId)) return directoryIn(state, nodeId) === lost ? unassigned : undefined;
      // The log must be open to be compared. From a fenced broker, the report would mean that it has lost records.
      const isFenced = this.options.replicas.image?.brokers.get(nodeId)?.fenced !== false;
      return fault === 'shortage' && !isFenced && (await this.#acceptsWrites(identity, probes)) ? lost : undefined;
    }
    const hasOther = state.isr.some((id) => id !== nodeId);
    if (fault === 'damage') return hasOther ? lost : undefined;
    if (hasOther && state.isr.includes(nodeId)) return lost;
    // Not before there is space: the metadata log may be on the same volume.
    return (await this.#acceptsWrites(identity, probes)) ? lost : undefined;
  }

  /** `probes` holds the results of this round. */
  async #acceptsWrites(identity: LogIdentity, probes: Map<LogManager, Promise<boolean>>): Promise<boolean> {
    const { directories } = this.options;
    const own = directories.logsOf(identity);
    for (const logs of own === undefined ? directories.online.map((each) => each.logs) : [own]) {
      const probe = probes.getOrInsertComputed(logs, () =>
        logs.probeWrites().then(
          () => true,
          () => false,
        ),
      );
      if (!(await probe)) return false;
    }
    return true;
  }

  /** A damaged copy is kept until its replica is in sync again, or is no longer assigned to this node. */
  async #releaseCopies(): Promise<void> {
    const { nodeId, directories, replicas, logger } = this.options;
    if (replicas.image === undefined) return;
    for (const { logs } of directories.online) {
      for (const copy of logs.damagedCopies.all) {
        const state = this.#stateOf(copy.identity);
        const isInSync = state?.isr.includes(nodeId) === true;
        if (this.#closed || (state?.replicas.includes(nodeId) === true && !isInSync)) continue;
        await logs.damagedCopies.release(copy);
        if (isInSync) logger.info(`${copy.identity.topic}-${copy.identity.partition} is repaired and in sync again`);
      }
    }
  }

  /** The published image may still show a replica in the ISR whose log the replica manager has already replaced. */
  #stateOf({ topicId, partition }: LogIdentity): PartitionImage | undefined {
    return this.options.replicas.image?.topics.byId(topicId)?.partitions[partition];
  }
}
