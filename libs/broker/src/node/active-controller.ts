import {
  ApiError,
  type Address,
  type Clock,
  type Logger,
  type NodeId,
  type Timer,
  asError,
  sleep,
} from '@trunkline/kernel';
import {
  AUTOMATIC_FEATURES,
  type BrokerHeartbeat,
  type BrokerHeartbeatAnswer,
  BrokerImpairments,
  BrokerLiveness,
  type BrokerRegistration,
  type ImpairmentContext,
  type ImpairmentReport,
  type LivenessContext,
  type MetadataManager,
} from '@trunkline/broker-metadata';
import type { RequestContext } from '../server/request-context.js';
import { MetadataPropagation } from './metadata-propagation.js';
import { HeartbeatConnections } from './heartbeat-connections.js';

/** Checks whether an address accepts connections, without sending a request. */
export type Probe = (address: Address) => Promise<'listens' | 'refused' | 'unknown'>;

export interface ActiveControllerOptions {
  readonly nodeId: NodeId;
  readonly metadata: MetadataManager;
  /** The address of a broker, or undefined if it is unknown. */
  readonly addressOf: (id: NodeId) => Address | undefined;
  /** The current voters, whose supported features count along with the brokers'. Default: none. */
  readonly voters?: () => readonly NodeId[];
  readonly probe: Probe;
  readonly clock: Clock;
  readonly logger: Logger;
  /** broker.session.timeout.ms */
  readonly sessionTimeoutMs: number;
  /** broker.heartbeat.interval.ms */
  readonly heartbeatMs: number;
  /** A single node has no sessions to expire. */
  readonly isAlone: boolean;
}

/** The delays between probes after a broker's connection closes. A dying process closes its listener a moment later. */
const PROBE_AFTER_MS = [0, 30, 100, 250, 500] as const;
const TAKEOVER_MS_MAX = 1_000;
/** How long the response to a change waits for brokers that have not applied it. */
const APPLIED_MS_MAX = 1_000;

/**
 * The active controller's liveness tracking: it receives heartbeats, detects dead brokers and fences them.
 *
 * When a broker's heartbeat connection closes, its address is probed. If the connection is refused, the broker is
 * fenced immediately; otherwise it gets a short grace period to reconnect. A silent broker is fenced when its session
 * expires. A newly active controller probes every broker.
 */
export class ActiveController {
  readonly #options: ActiveControllerOptions;
  readonly #connections: HeartbeatConnections;
  readonly #propagation: MetadataPropagation;
  /** Not reset when the role changes, because reports expire by themselves. */
  readonly #impairments: BrokerImpairments;
  #liveness: BrokerLiveness | undefined;
  #timer: { readonly atMs: number; readonly timer: Timer } | undefined;
  #closed = false;

  constructor(options: ActiveControllerOptions) {
    this.#options = options;
    const { nodeId, clock, metadata } = options;
    this.#impairments = new BrokerImpairments(options.sessionTimeoutMs);
    this.#connections = new HeartbeatConnections((id) => this.#lost(id));
    this.#propagation = new MetadataPropagation(nodeId, clock, () => metadata.image);
    metadata.watchRole(() => this.#roleChanged());
    this.#roleChanged();
  }

  /** Registers a broker. Rejects with the controller's error, or NOT_CONTROLLER if this node is not active. */
  register(registration: BrokerRegistration): Promise<{ readonly brokerEpoch: bigint }> {
    const { metadata, clock } = this.#options;
    const liveness = this.#active();
    return metadata.submit((controller) =>
      controller.registerBroker(registration, { liveness, nowMs: clock.monotonicMs() }),
    );
  }

  /** Handles a broker's heartbeat. Rejects with STALE_BROKER_EPOCH or NOT_CONTROLLER. */
  async heartbeat(
    beat: BrokerHeartbeat,
    connection: Pick<RequestContext, 'connectionId' | 'closed'>,
  ): Promise<BrokerHeartbeatAnswer> {
    const { metadata, clock } = this.#options;
    const liveness = this.#active();
    const nowMs = clock.monotonicMs();
    // The heartbeat may have to wait behind a slow change and a check of the sessions, so it counts from its arrival.
    const isCurrent = metadata.image.brokers.get(beat.brokerId)?.epoch === beat.brokerEpoch;
    if (isCurrent && liveness.hasSession(beat.brokerId, nowMs)) liveness.heard(beat.brokerId, nowMs);
    this.#enableFeatures(); // First, so that the brokers of a new cluster have the features when they are unfenced.
    const response = await metadata.submit((controller) => {
      const decision = controller.brokerHeartbeat(beat, liveness, nowMs);
      // Reached only if the broker epoch is current.
      if (connection.connectionId >= 0) this.#connections.record(beat.brokerId, connection);
      return decision;
    });
    if (liveness === this.#liveness) {
      this.#propagation.recheck(liveness);
      this.#arm();
    }
    return response;
  }

  /** Handles a broker's report of silent links or a full disk. Rejects with STALE_BROKER_EPOCH or NOT_CONTROLLER. */
  async reportImpairments(report: ImpairmentReport): Promise<void> {
    const { metadata, logger } = this.#options;
    this.#active();
    const context = this.impairmentContext;
    const demotions = await metadata.submit((controller) => controller.reportImpairments(report, context));
    for (const [id, reason] of demotions) logger.warn(`broker ${id} is demoted, and other replicas lead: ${reason}`);
  }

  /** Preferred elections need this to skip demoted brokers. */
  get impairmentContext(): ImpairmentContext {
    return { impairments: this.#impairments, nowMs: this.#options.clock.monotonicMs() };
  }

  /** Elections need this to wait for brokers that are starting. Undefined unless this node is active. */
  get livenessContext(): LivenessContext | undefined {
    return this.#liveness && { liveness: this.#liveness, nowMs: this.#options.clock.monotonicMs() };
  }

  /** Resolves when live brokers have applied everything that is committed now, or after a time limit. Never rejects. */
  async waitForPropagation(): Promise<void> {
    const { metadata, isAlone } = this.#options;
    if (isAlone || this.#liveness === undefined) return;
    await this.#propagation.wait(metadata.image.endOffset, this.#liveness, APPLIED_MS_MAX);
  }

  close(): void {
    this.#closed = true;
    this.#timer?.timer.cancel();
    this.#propagation.releaseAll();
  }

  #active(): BrokerLiveness {
    if (this.#liveness !== undefined) return this.#liveness;
    const { leaderId } = this.#options.metadata.role;
    throw new ApiError(
      'NOT_CONTROLLER',
      leaderId === -1 ? 'no active controller is known' : `the active controller is node ${leaderId}`,
    );
  }

  /** Finalizes the features that every node supports by now. A failure is retried with the next heartbeat. */
  #enableFeatures(): void {
    const { metadata, logger, voters } = this.#options;
    if ([...AUTOMATIC_FEATURES.keys()].every((name) => metadata.image.features.has(name))) return;
    metadata
      .submit((controller) => controller.enableAutomaticFeatures(voters?.()))
      .then(
        (names) => {
          if (names.length > 0) logger.info(`every node supports ${names.join(', ')}; they are now enabled`);
        },
        (reason: unknown) => logger.debug(`could not enable features; retrying: ${asError(reason).message}`),
      );
  }

  #roleChanged(): void {
    const { metadata, clock, nodeId, sessionTimeoutMs, isAlone } = this.#options;
    if (metadata.role.isActive === (this.#liveness !== undefined)) return;
    this.#timer?.timer.cancel();
    this.#timer = undefined;
    if (!metadata.role.isActive) {
      this.#liveness = undefined;
      this.#propagation.releaseAll();
      return;
    }
    const nowMs = clock.monotonicMs();
    const alive = [...metadata.image.brokers.values()].flatMap(({ id, fenced }) => (fenced ? [] : [id]));
    const takeoverMs = Math.min(TAKEOVER_MS_MAX, sessionTimeoutMs);
    const timing = { sessionTimeoutMs, lostGraceMs: this.#graceMs(), takeoverMs };
    this.#liveness = new BrokerLiveness(timing, isAlone ? [] : alive, nowMs);
    for (const id of this.#liveness.suspects) if (id !== nodeId) this.#probe(id, this.#liveness);
    this.#arm();
  }

  /** Longer than the heartbeat interval, so that a live broker has reconnected by then. */
  #graceMs(): number {
    const { heartbeatMs, sessionTimeoutMs } = this.#options;
    return Math.min(sessionTimeoutMs, Math.ceil(1.5 * heartbeatMs) + 100);
  }

  #lost(id: NodeId): void {
    const liveness = this.#liveness;
    if (liveness === undefined || this.#closed) return;
    liveness.lost(id, this.#options.clock.monotonicMs());
    this.#propagation.recheck(liveness);
    this.#probe(id, liveness);
    this.#arm();
  }

  /** Probes a suspect until it sends a heartbeat or is known to be dead. */
  #probe(id: NodeId, liveness: BrokerLiveness, attempt = 0): void {
    const waitMs = PROBE_AFTER_MS[attempt];
    if (waitMs === undefined) return;
    this.#options.clock.after(waitMs, () => {
      if (this.#closed || liveness !== this.#liveness || !liveness.suspects.includes(id)) return;
      const address = this.#options.addressOf(id);
      if (address === undefined) return;
      this.#options.probe(address).then(
        (found) => {
          if (this.#closed || liveness !== this.#liveness) return;
          if (found !== 'refused') return this.#probe(id, liveness, attempt + 1);
          liveness.refused(id, this.#options.clock.monotonicMs());
          this.#arm();
        },
        () => {},
      );
    });
  }

  /** Keeps one timer, set to the earliest time at which a broker may count as dead. */
  #arm(): void {
    const { clock } = this.#options;
    const atMs = this.#liveness?.wakeAtMs ?? Infinity;
    if (this.#closed || atMs === this.#timer?.atMs) return;
    this.#timer?.timer.cancel();
    this.#timer = undefined;
    if (atMs === Infinity) return;
    const timer = clock.after(Math.max(0, atMs - clock.monotonicMs()), () => {
      this.#timer = undefined;
      void this.#fenceExpired();
    });
    this.#timer = { atMs, timer };
  }

  async #fenceExpired(): Promise<void> {
    const { metadata, clock, logger, nodeId } = this.#options;
    const liveness = this.#liveness;
    if (liveness === undefined) return;
    try {
      const fenced = await metadata.submit((controller) => {
        const nowMs = clock.monotonicMs();
        // The only broker is slow rather than dead if it runs in this process, and no other could take its partitions.
        // A suspect session may be that of an earlier process, and must expire.
        if (metadata.image.brokers.size === 1 && !liveness.isSuspect(nodeId)) liveness.heard(nodeId, nowMs);
        return controller.fenceExpiredBrokers(liveness, nowMs);
      });
      for (const id of fenced) logger.warn(`broker ${id} is fenced: its heartbeats stopped or its process exited`);
    } catch (reason) {
      logger.warn(`could not fence expired brokers; retrying: ${asError(reason).message}`);
      await sleep(clock, RETRY_MS);
    }
    if (liveness !== this.#liveness) return;
    this.#propagation.recheck(liveness);
    this.#arm();
  }
}

const RETRY_MS = 100;
