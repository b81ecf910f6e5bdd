import {
  ApiError,
  type Clock,
  type Logger,
  type NodeId,
  type Timer,
  type Uuid,
  asError,
  sleep,
} from '@trunkline/kernel';
import {
  type BrokerImage,
  type Endpoint,
  type MetadataManager,
  SUPPORTED_FEATURES,
  isCordoned,
} from '@trunkline/broker-metadata';
import { BrokerHeartbeat, BrokerRegistration, errorName } from '@trunkline/kafka-protocol';
import type { ControllerChannel } from '../peers/controller-channel.js';
import type { PeerResponse } from '../peers/peers.js';
import { StartFault } from '../core/start-fault.js';
import { joinTimeoutError, startWaitWarnings } from '../quorum/quorum-wait.js';

/** The lifecycle state of a broker. */
export type LifecycleState = 'registering' | 'catching-up' | 'running' | 'shutting-down' | 'stopped';

export interface BrokerLifecycleOptions {
  readonly nodeId: NodeId;
  readonly clusterId: string;
  readonly incarnationId: Uuid;
  readonly rack: string | null;
  readonly logDirs: readonly Uuid[];
  /** The epoch of the previous run if it shut down cleanly; -1n if there is no proof of that. */
  readonly previousBrokerEpoch: bigint;
  readonly metadata: MetadataManager;
  readonly channel: ControllerChannel;
  readonly clock: Clock;
  readonly logger: Logger;
  /** broker.heartbeat.interval.ms */
  readonly heartbeatMs: number;
  /** broker.session.timeout.ms */
  readonly sessionTimeoutMs: number;
  /** initial.broker.registration.timeout.ms */
  readonly joinMsMax: number;
  /** controlled.shutdown.max.retries times controlled.shutdown.retry.backoff.ms; 0 disables controlled shutdown. */
  readonly leaveMsMax: number;
  /** Directories that have failed since the start. */
  readonly offlineLogDirs: () => readonly Uuid[];
  /** While the disk hangs, the broker requests to be fenced, so that other replicas lead and do not wait for it. */
  readonly isDiskHung: () => boolean;
  /** Until its logs are open and their losses reported, the broker stays fenced. Default: always true. */
  readonly areLogsChecked?: () => boolean;
  /** Called once if the cluster unregisters or replaces this broker. */
  readonly onEnded: (reason: StartFault) => void;
}

/** The planned end of a node, after which a supervisor should not restart it. */
class NodeDecommissioned extends StartFault {
  override readonly name = 'NodeDecommissioned';
}

/** The heartbeat interval of a broker that waits to be unfenced or to shut down. */
const FAST_HEARTBEAT_MS = 50;
const SHUTDOWN_REQUEST_TIMEOUT_MS = 2_000;
/** A registration without a response is retried, because the controller's machine may have lost power. */
const REGISTRATION_TIMEOUT_MS = 5_000;
/** Longer than an election, and short enough not to delay the shutdown of a whole cluster. */
const LEADERLESS_MS_MAX = 1_000;

/**
 * The lifecycle of a broker in a cluster: it registers, applies the metadata up to its registration, is unfenced, sends
 * heartbeats, and has its leaderships moved before it shuts down.
 *
 * A broker in the `running` state may already have been fenced without knowing it. Epochs protect against that.
 */
export class BrokerLifecycle {
  readonly #options: BrokerLifecycleOptions;
  #state: LifecycleState = 'registering';
  #epoch = -1n;
  #deadlineMs = 0;
  #timer: Timer | undefined;
  #isHeartbeatInFlight = false;
  /** Something changed while a heartbeat was in flight, so the next one is sent immediately. */
  #isHeartbeatDue = false;
  #reportedOffset = -1;
  #lastResponseMs = Infinity;
  #onShutdownAllowed: (() => void) | undefined;
  /** Rechecks the condition on the metadata image that startup is waiting for. */
  #checkImage: (() => void) | undefined;

  constructor(options: BrokerLifecycleOptions) {
    this.#options = options;
    options.metadata.watchImage(() => this.#imageChanged());
    options.metadata.watchRole(() => this.heartbeatNow());
  }

  get state(): LifecycleState {
    return this.#state;
  }

  /** The broker epoch; -1n before registration. */
  get epoch(): bigint {
    return this.#epoch;
  }

  /** Whether no controller has responded to a heartbeat for a whole session, so that this broker may be fenced. */
  get isCutOff(): boolean {
    return this.#options.clock.monotonicMs() - this.#lastResponseMs > this.#options.sessionTimeoutMs;
  }

  /**
   * Registers and obtains an epoch. Rejects with a {@link StartFault} if the cluster rejects the broker or times out.
   */
  async register(endPoints: readonly Endpoint[]): Promise<void> {
    const { clock, joinMsMax } = this.#options;
    this.#deadlineMs = clock.monotonicMs() + joinMsMax;
    this.#epoch = await this.#register(endPoints, this.#deadlineMs);
    this.#state = 'catching-up';
    this.heartbeatNow();
  }

  /**
   * Resolves once this node has applied the metadata up to its registration. Rejects with a {@link StartFault} on
   * timeout.
   */
  async waitUntilCaughtUp(): Promise<void> {
    await this.#untilImage((broker) => broker.epoch === this.#epoch, this.#deadlineMs);
  }

  /** Resolves once this node's metadata shows it as unfenced. Rejects with a {@link StartFault} on timeout. */
  async waitUntilUnfenced(): Promise<void> {
    // The recovery of the logs does not count against the deadline.
    const deadlineMs = this.#options.clock.monotonicMs() + this.#options.joinMsMax;
    await this.#untilImage((broker) => broker.epoch === this.#epoch && !broker.fenced, deadlineMs);
    this.#state = 'running';
    this.heartbeatNow();
  }

  /** Performs a controlled shutdown. Resolves when the leaderships have moved, or after a time limit. Never rejects. */
  async shutDown(): Promise<void> {
    const { clock, logger, leaveMsMax } = this.#options;
    const isIn = this.#state === 'running' || this.#state === 'catching-up';
    if (isIn && leaveMsMax > 0) {
      this.#state = 'shutting-down';
      await new Promise<void>((resolve) => {
        const timeout = clock.after(leaveMsMax, () => {
          logger.warn(`controlled shutdown did not move all leaders within ${leaveMsMax} ms; shutting down anyway`);
          resolve();
        });
        const alone = this.#watchLeaderless(resolve);
        this.#onShutdownAllowed = () => {
          timeout.cancel();
          alone();
          resolve();
        };
        this.heartbeatNow();
      });
    }
    this.stop();
  }

  /**
   * Calls back if the quorum has had no leader for a while, which means that the other nodes are down too. Returns a
   * cancel function.
   */
  #watchLeaderless(onLeaderless: () => void): () => void {
    const { clock, metadata, logger } = this.#options;
    let sinceMs = clock.monotonicMs();
    let timer: Timer;
    const check = (): void => {
      const nowMs = clock.monotonicMs();
      if (metadata.role.leaderId !== -1) sinceMs = nowMs;
      if (nowMs - sinceMs < LEADERLESS_MS_MAX) {
        timer = clock.after(FAST_HEARTBEAT_MS, check);
        return;
      }
      logger.warn('controlled shutdown found no active controller; shutting down anyway');
      onLeaderless();
    };
    timer = clock.after(FAST_HEARTBEAT_MS, check);
    return () => timer.cancel();
  }

  /** Stops sending heartbeats. */
  stop(): void {
    this.#state = 'stopped';
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#onShutdownAllowed?.();
    this.#checkImage?.();
  }

  /** Sends a heartbeat now, because the controller connection closed or there is something to report. */
  heartbeatNow(): void {
    if (this.#epoch === -1n || this.#state === 'stopped') return;
    if (this.#isHeartbeatInFlight) this.#isHeartbeatDue = true;
    else void this.#sendHeartbeat();
  }

  async #register(endPoints: readonly Endpoint[], deadlineMs: number): Promise<bigint> {
    const { nodeId, clock, channel, sessionTimeoutMs, joinMsMax } = this.#options;
    const warnings = startWaitWarnings(this.#options);
    // The previous run of this broker may count as alive until its session expires.
    const duplicateUntilMs = Math.min(deadlineMs, clock.monotonicMs() + 2 * sessionTimeoutMs);
    const request = {
      ...this.#identity(),
      listeners: endPoints,
      features: SUPPORTED_FEATURES,
    };
    for (;;) {
      const leftMs = Math.max(1, deadlineMs - clock.monotonicMs());
      const reported = await channel
        .request(BrokerRegistration, request, Math.min(leftMs, REGISTRATION_TIMEOUT_MS))
        .catch((reason) => {
          if (isTimeout(reason) && clock.monotonicMs() < deadlineMs) return undefined;
          warnings.cancel();
          throw joinTimeoutError(nodeId, joinMsMax, reason);
        });
      if (reported === undefined) {
        await sleep(clock, FAST_HEARTBEAT_MS);
        continue;
      }
      warnings.cancel();
      const { errorCode, brokerEpoch } = reported;
      if (errorCode === 0) return brokerEpoch;
      const code = errorName(errorCode);
      const isLate = clock.monotonicMs() >= (code === 'DUPLICATE_BROKER_REGISTRATION' ? duplicateUntilMs : deadlineMs);
      if (isLate || !RETRIABLE.has(code)) throw this.#rejectionError(code);
      await sleep(clock, FAST_HEARTBEAT_MS);
    }
  }

  #identity() {
    const { nodeId, clusterId, incarnationId, rack, logDirs, previousBrokerEpoch } = this.#options;
    return { brokerId: nodeId, clusterId, incarnationId, rack, logDirs, previousBrokerEpoch };
  }

  #rejectionError(code: string): StartFault {
    const { nodeId, clusterId } = this.#options;
    const reported = REJECTIONS[code];
    if (reported === undefined) return new StartFault(`the cluster rejected broker ${nodeId}: ${code}`);
    return new StartFault(`the cluster rejected broker ${nodeId}: ${reported.replace('CLUSTER', clusterId)}`);
  }

  /** Never rejects. */
  async #sendHeartbeat(): Promise<void> {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#isHeartbeatInFlight = true;
    this.#isHeartbeatDue = false;
    const { metadata, channel, logger, nodeId, heartbeatMs } = this.#options;
    const offset = metadata.image.endOffset - 1;
    const shouldHandOver = this.#options.isDiskHung() && metadata.image.brokers.size > 1;
    const isPrepared = this.#self?.epoch === this.#epoch && this.#options.areLogsChecked?.() !== false;
    const request = {
      brokerId: nodeId,
      brokerEpoch: this.#epoch,
      currentMetadataOffset: BigInt(offset),
      wantFence: (this.#state === 'catching-up' && !isPrepared) || shouldHandOver,
      wantShutDown: this.#state === 'shutting-down',
      offlineLogDirs: this.#options.offlineLogDirs(),
    };
    try {
      const limitMs = this.#state === 'shutting-down' ? SHUTDOWN_REQUEST_TIMEOUT_MS : Math.max(2 * heartbeatMs, 1_000);
      const response = await channel.request(BrokerHeartbeat, request, limitMs);
      this.#reportedOffset = offset;
      this.#lastResponseMs = this.#options.clock.monotonicMs();
      this.#onHeartbeatResponse(response);
    } catch (reason) {
      logger.debug(`a heartbeat failed: ${asError(reason).message}`);
    }
    this.#isHeartbeatInFlight = false;
    this.#schedule();
  }

  #onHeartbeatResponse({ errorCode, shouldShutDown }: PeerResponse<typeof BrokerHeartbeat>): void {
    if (shouldShutDown && this.#state === 'shutting-down') return this.#onShutdownAllowed?.();
    const code = errorName(errorCode);
    if (code === 'STALE_BROKER_EPOCH' || code === 'BROKER_ID_NOT_REGISTERED') this.#replaced();
  }

  /** Handles a registration that was replaced or removed. Waits for the metadata, which may lag, to show which. */
  #replaced(): void {
    const { nodeId, metadata, onEnded, logger } = this.#options;
    const now = this.#self;
    if (now !== undefined && now.epoch <= this.#epoch) return;
    if (now === undefined && BigInt(metadata.image.endOffset) <= this.#epoch) return;
    if (this.#state === 'stopped') return;
    if (now === undefined && isCordoned(metadata.image.configs, nodeId)) {
      logger.info(`broker ${nodeId} was decommissioned; shutting down`);
      this.stop();
      return onEnded(new NodeDecommissioned(`broker ${nodeId} was decommissioned`));
    }
    const why =
      now === undefined
        ? `broker ${nodeId} was unregistered from the cluster while it was running`
        : `another process has registered as broker ${nodeId}; give each its own node.id`;
    logger.error(`${why}; shutting down`);
    this.stop();
    onEnded(new StartFault(why));
  }

  #schedule(): void {
    if (this.#state === 'stopped') return;
    if (this.#isHeartbeatDue) return void this.#sendHeartbeat();
    const { clock, heartbeatMs } = this.#options;
    const waitMs = this.#state === 'running' ? heartbeatMs : Math.min(FAST_HEARTBEAT_MS, heartbeatMs);
    this.#timer = clock.after(waitMs, () => this.heartbeatNow());
  }

  /** Reports a new metadata offset promptly, because responses to changes wait for it. */
  #imageChanged(): void {
    this.#checkImage?.();
    if (this.#options.metadata.image.endOffset - 1 > this.#reportedOffset) this.heartbeatNow();
  }

  get #self(): BrokerImage | undefined {
    return this.#options.metadata.image.brokers.get(this.#options.nodeId);
  }

  #untilImage(holds: (broker: BrokerImage) => boolean, deadlineMs: number): Promise<void> {
    const { nodeId, clock, joinMsMax } = this.#options;
    return new Promise((resolve, reject) => {
      const end = (problem?: StartFault): void => {
        timeout.cancel();
        this.#checkImage = undefined;
        if (problem === undefined) resolve();
        else reject(problem);
      };
      const timeout = clock.after(Math.max(0, deadlineMs - clock.monotonicMs()), () => {
        end(new StartFault(`broker ${nodeId} registered, but was not unfenced within ${joinMsMax} ms`));
      });
      this.#checkImage = () => {
        const self = this.#self;
        if (this.#state === 'stopped') end(new StartFault(`broker ${nodeId} was stopped before it was unfenced`));
        else if (self !== undefined && holds(self)) end();
      };
      this.#checkImage();
    });
  }
}

function isTimeout(reason: unknown): boolean {
  return reason instanceof ApiError && reason.code === 'REQUEST_TIMED_OUT';
}

/** Registration errors that are worth retrying. */
const RETRIABLE = new Set([
  'DUPLICATE_BROKER_REGISTRATION',
  'REQUEST_TIMED_OUT',
  'THROTTLING_QUOTA_EXCEEDED',
  'NOT_CONTROLLER',
]);

const REJECTIONS: Readonly<Record<string, string>> = {
  DUPLICATE_BROKER_REGISTRATION: 'another running process is registered with this id; give each its own node.id',
  INCONSISTENT_CLUSTER_ID:
    'its data directory belongs to cluster CLUSTER, but the voters belong to another cluster; use another directory, or correct controller.quorum.voters',
  INVALID_REGISTRATION: 'its data directory belongs to another broker; check whether it was copied',
  POLICY_VIOLATION:
    'it was decommissioned; to add it as a new node, empty its data directories and run "trunkline-broker format --join" with the cluster id CLUSTER',
  UNSUPPORTED_VERSION: "this build does not support the cluster's feature levels; use an adjacent release",
};
