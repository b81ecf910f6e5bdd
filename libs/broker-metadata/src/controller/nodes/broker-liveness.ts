import type { NodeId } from '@trunkline/kernel';

/** How long elections wait for a running broker to open its logs. Its disk may hang. */
const STARTING_MS_MAX = 60_000;

export interface BrokerLivenessOptions {
  /** broker.session.timeout.ms: the time without a heartbeat after which a broker is considered dead. */
  readonly sessionTimeoutMs: number;
  /** How long a disconnected broker has to reconnect. */
  readonly lostGraceMs: number;
  /** How long a new active controller waits for each broker's first heartbeat. Capped at the session timeout. */
  readonly takeoverMs: number;
}

interface Session {
  lastContactMs: number;
  /** When the session expires. */
  deadlineMs: number;
  /** Its connection has closed, or this controller has not received a heartbeat from it yet. */
  isSuspect: boolean;
  /** The highest offset of the metadata log it has applied; -1: unknown. */
  metadataOffset: number;
  /** The offset that all other brokers must apply before this one may exit. Undefined unless it is shutting down. */
  shutdownOffset: number | undefined;
}

/** A wake-up that is later than this shows that the controller's own process was stalled. */
const LATE_MS = 250;

/**
 * Tracks broker sessions on the active controller. The state is in memory only: each new active controller builds its
 * own. Times are monotonic milliseconds.
 *
 * A silent broker expires after the session timeout. A killed process is detected sooner, because its connections close
 * and new ones are refused. If the controller itself was stalled, every broker gets a grace period.
 *
 * An expired broker may still be running. Epochs and the metadata log fence it.
 */
export class BrokerLiveness {
  readonly #sessions = new Map<NodeId, Session>();
  readonly #registeredMs = new Map<NodeId, number>();
  readonly #activeSinceMs: number;
  readonly #options: BrokerLivenessOptions;
  #wakeAtMs = Number.POSITIVE_INFINITY;

  /** @param brokers The unfenced brokers. Each has `takeoverMs` to send its first heartbeat. */
  constructor(options: BrokerLivenessOptions, brokers: Iterable<NodeId> = [], nowMs = 0) {
    this.#options = options;
    this.#activeSinceMs = nowMs;
    const deadlineMs = nowMs + Math.min(options.takeoverMs, options.sessionTimeoutMs);
    for (const id of brokers) {
      this.#sessions.set(id, {
        lastContactMs: nowMs,
        deadlineMs,
        isSuspect: true,
        metadataOffset: -1,
        shutdownOffset: undefined,
      });
    }
    this.#updateWakeTime();
  }

  /**
   * Records contact from a broker with its current epoch. `metadataOffset` is the highest offset it has applied, if
   * known. A later contact may already have been recorded.
   */
  heard(id: NodeId, nowMs: number, metadataOffset = -1): void {
    const before = this.#sessions.get(id);
    const lastContactMs = Math.max(before?.lastContactMs ?? nowMs, nowMs);
    this.#sessions.set(id, {
      lastContactMs,
      deadlineMs: lastContactMs + this.#options.sessionTimeoutMs,
      isSuspect: false,
      metadataOffset: Math.max(before?.metadataOffset ?? -1, metadataOffset),
      shutdownOffset: before?.shutdownOffset,
    });
    this.#updateWakeTime();
  }

  /** Records that a broker's connection has closed. The broker has a short grace period to reconnect. */
  lost(id: NodeId, nowMs: number): void {
    const session = this.#sessions.get(id);
    if (session === undefined) return;
    session.isSuspect = true;
    session.deadlineMs = Math.min(session.deadlineMs, nowMs + this.#options.lostGraceMs);
    this.#updateWakeTime();
  }

  /**
   * Records a refused connection to a broker. A suspect expires immediately. A broker that still sends heartbeats only
   * becomes a suspect, because it may have closed its listener during a shutdown.
   */
  refused(id: NodeId, nowMs: number): void {
    const session = this.#sessions.get(id);
    if (session === undefined) return;
    if (session.isSuspect) session.deadlineMs = Math.min(session.deadlineMs, nowMs);
    else this.lost(id, nowMs);
    this.#updateWakeTime();
  }

  /** Records that a new process has registered as this broker, which ends the session of the previous one. */
  registered(id: NodeId, nowMs: number): void {
    // A broker that fails at every start must not delay elections indefinitely.
    if (!this.#registeredMs.has(id)) this.#registeredMs.set(id, nowMs);
    this.forget(id);
  }

  /** Records that a broker has completed its start. */
  unfenced(id: NodeId): void {
    this.#registeredMs.delete(id);
  }

  /**
   * What is known of a broker that is not active. It is `starting` after its first registration since it was last
   * unfenced: for one session timeout, and up to {@link STARTING_MS_MAX} while it sends heartbeats. A new controller
   * counts from its own start, because nodes that start together do not register at the same moment.
   */
  presence(id: NodeId, nowMs: number): 'starting' | 'fenced' | 'down' {
    const elapsedMs = nowMs - (this.#registeredMs.get(id) ?? this.#activeSinceMs);
    if (elapsedMs < this.#options.sessionTimeoutMs) return 'starting';
    if (!this.hasSession(id, nowMs)) return 'down';
    return elapsedMs < STARTING_MS_MAX ? 'starting' : 'fenced';
  }

  /** Removes the session of a broker that was fenced or has exited. */
  forget(id: NodeId): void {
    this.#sessions.delete(id);
    this.#updateWakeTime();
  }

  /** Whether a broker has sent a heartbeat within the session timeout. */
  hasSession(id: NodeId, nowMs: number): boolean {
    const session = this.#sessions.get(id);
    return session !== undefined && nowMs < session.lastContactMs + this.#options.sessionTimeoutMs;
  }

  /** Whether a broker has disconnected since its last heartbeat, or has never sent one. */
  isSuspect(id: NodeId): boolean {
    return this.#sessions.get(id)?.isSuspect ?? true;
  }

  /** The brokers worth probing with a connection: disconnected, or silent since this node became active. */
  get suspects(): readonly NodeId[] {
    return [...this.#sessions].flatMap(([id, { isSuspect }]) => (isSuspect ? [id] : []));
  }

  /** Returns the expired brokers. A broker is returned on every call until it is forgotten or sends a heartbeat. */
  expired(nowMs: number): readonly NodeId[] {
    if (nowMs > this.#wakeAtMs + LATE_MS) this.#extendAfterStall(nowMs);
    this.#updateWakeTime();
    return [...this.#sessions].flatMap(([id, { deadlineMs }]) => (deadlineMs <= nowMs ? [id] : []));
  }

  /** When to call {@link expired} again. Infinity if there are no sessions. */
  get wakeAtMs(): number {
    return this.#wakeAtMs;
  }

  /** The highest metadata offset that a broker has reported as applied, or -1. */
  metadataOffset(id: NodeId): number {
    return this.#sessions.get(id)?.metadataOffset ?? -1;
  }

  /** The offset that the other brokers must apply before this one may exit. */
  shutdownOffset(id: NodeId): number | undefined {
    return this.#sessions.get(id)?.shutdownOffset;
  }

  /** Records a controlled shutdown, for which the others must apply up to `offset`. Only the first offset is kept. */
  goesDown(id: NodeId, offset: number): void {
    const session = this.#sessions.get(id);
    if (session !== undefined) session.shutdownOffset ??= offset;
  }

  /** Gives each session a grace period after a stall of this process, but never more than two timeouts in total. */
  #extendAfterStall(nowMs: number): void {
    const { sessionTimeoutMs, lostGraceMs } = this.#options;
    for (const session of this.#sessions.values()) {
      const latestMs = session.lastContactMs + 2 * sessionTimeoutMs;
      session.deadlineMs = Math.max(session.deadlineMs, Math.min(nowMs + lostGraceMs, latestMs));
    }
  }

  #updateWakeTime(): void {
    let next = Number.POSITIVE_INFINITY;
    for (const { deadlineMs } of this.#sessions.values()) if (deadlineMs < next) next = deadlineMs;
    this.#wakeAtMs = next;
  }
}
