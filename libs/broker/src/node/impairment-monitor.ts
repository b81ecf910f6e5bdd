import { type Clock, type Logger, type NodeId, type Timer, asError } from '@trunkline/kernel';
import type { ImpairmentReport, MetadataManager } from '@trunkline/broker-metadata';
import { ReportImpairments } from '@trunkline/kafka-protocol';
import type { LogDirectories } from '../directories/log-directories.js';
import type { ControllerChannel } from '../peers/controller-channel.js';
import { SILENT_CHECKS, SilenceDetector, type SilenceDetectorOptions } from '../peers/silence-detector.js';
import type { ReplicaManager } from '../replica/replica-manager.js';
import type { BrokerLifecycle } from './broker-lifecycle.js';
import { isQuorumConnection } from './cluster-links.js';

export interface ImpairmentMonitorOptions {
  readonly nodeId: NodeId;
  readonly metadata: Pick<MetadataManager, 'image' | 'role'>;
  readonly peers: SilenceDetectorOptions['peers'];
  readonly controllerChannel: ControllerChannel;
  readonly lifecycle: Pick<BrokerLifecycle, 'epoch' | 'isCutOff'>;
  readonly replicas: Pick<ReplicaManager, 'partitions'>;
  readonly directories: Pick<LogDirectories, 'online'>;
  readonly clock: Clock;
  readonly logger: Logger;
  /** broker.session.timeout.ms */
  readonly sessionTimeoutMs: number;
}

/** A link is silent after this share of the session timeout. The controller takes the rest to confirm it. */
const SILENT_SHARE = 2 / 3;
/** The limit per report. The next report has the rest, because those reported have left their ISRs. */
const STALLED_REPLICAS_MAX = 1_000;

/**
 * Watches for what keeps this broker from serving although it is running: silent links and a full disk. It reports them
 * to the controller for as long as they last, and the controller moves leaders and shrinks ISRs (`BrokerImpairments`).
 * If the controller is unreachable too, leaders that cannot commit send their clients away.
 */
export class ImpairmentMonitor {
  readonly #options: ImpairmentMonitorOptions;
  readonly #silentMs: number;
  readonly #brokers: SilenceDetector;
  readonly #controller: SilenceDetector;
  #controllerId: NodeId | undefined;
  #unreachable: readonly NodeId[] = [];
  #wasCutOff = false;
  /** The controller may hold a report that has to be withdrawn. */
  #hasReported = false;
  #isReporting = false;
  #timer: Timer;

  constructor(options: ImpairmentMonitorOptions) {
    this.#options = options;
    this.#silentMs = SILENT_SHARE * options.sessionTimeoutMs;
    const shared = { peers: options.peers, checkMs: this.#silentMs / SILENT_CHECKS };
    this.#brokers = new SilenceDetector({
      ...shared,
      pingConnectionName: 'ping',
      isWatched: (connectionName) => !isQuorumConnection(connectionName),
    });
    this.#controller = new SilenceDetector({
      ...shared,
      pingConnectionName: 'controller-ping',
      isWatched: isQuorumConnection,
    });
    this.#timer = options.clock.after(0, () => this.#check());
  }

  close(): void {
    this.#timer.cancel();
  }

  #check(): void {
    this.#timer = this.#options.clock.after(this.#silentMs / SILENT_CHECKS, () => this.#check());
    this.#checkController();
    this.#checkBrokers();
    this.#checkLeaders();
    if (!this.#isReporting) void this.#report();
  }

  /** Watches the last known controller, because a node that is cut off from it knows of none. */
  #checkController(): void {
    const { nodeId, metadata, peers } = this.#options;
    const { leaderId } = metadata.role;
    if (leaderId !== -1 && leaderId !== this.#controllerId) {
      const former = this.#controllerId;
      this.#controllerId = leaderId;
      // Requests to it were abandoned, and would block their connections if it became the controller again.
      if (former !== undefined) peers.disconnect(former, isQuorumConnection, 'is no longer the active controller');
    }
    const id = this.#controllerId;
    this.#controller.check(id === undefined || id === nodeId ? [] : [id]);
  }

  /** Fenced brokers are watched too, because requests to them may still be in flight. */
  #checkBrokers(): void {
    const { nodeId, metadata, logger } = this.#options;
    const { brokers } = metadata.image;
    const silent = this.#brokers.check([...brokers.keys()].filter((id) => id !== nodeId));
    const unreachable = silent.filter((id) => brokers.get(id)?.fenced === false);
    for (const id of unreachable) {
      if (!this.#unreachable.includes(id)) logger.warn(`broker ${id} does not respond to this node; reconnecting`);
    }
    this.#unreachable = unreachable;
  }

  #checkLeaders(): void {
    const { lifecycle, replicas } = this.#options;
    const { isCutOff } = lifecycle;
    if (!isCutOff && !this.#wasCutOff) return;
    this.#wasCutOff = isCutOff;
    for (const partition of replicas.partitions()) partition.checkIsolation(isCutOff, this.#silentMs);
  }

  /** Never rejects. */
  async #report(): Promise<void> {
    const { nodeId: brokerId, lifecycle, directories, controllerChannel, logger } = this.#options;
    const isDiskFull = directories.online.some(({ logs }) => logs.isFull);
    const isImpaired = isDiskFull || this.#unreachable.length > 0;
    if (!isImpaired && !this.#hasReported) return;
    const report: ImpairmentReport = {
      brokerId,
      brokerEpoch: lifecycle.epoch,
      unreachableBrokers: this.#unreachable,
      isDiskFull,
      stalledReplicas: isDiskFull ? this.#stalledReplicas() : [],
    };
    this.#isReporting = true;
    this.#hasReported = isImpaired; // A withdrawal is not retried, because reports expire.
    try {
      await controllerChannel.request(ReportImpairments, report, this.#silentMs);
    } catch (reason) {
      logger.debug(`could not report impairments to the controller: ${asError(reason).message}`);
    }
    this.#isReporting = false;
  }

  #stalledReplicas(): ImpairmentReport['stalledReplicas'] {
    const { nodeId, replicas } = this.#options;
    return [...replicas.partitions()]
      .filter(({ follower, isr }) => follower?.isStalled === true && isr.includes(nodeId))
      .slice(0, STALLED_REPLICAS_MAX)
      .map(({ topicId, index }) => ({ topicId, partition: index }));
  }
}
