import { type Address, type Link, type Timer, afterPendingIo, asError } from '@trunkline/kernel';
import {
  type AnyApi,
  ApiVersions,
  EXTENSION_SOFTWARE_NAME,
  OpenCalls,
  OpenPush,
  OpenRelay,
} from '@trunkline/kafka-protocol';
import type { BrokerResponse, BodyOf } from '../cluster/cluster.js';
import { CLIENT_DEFAULTS, type ClientSettings } from '../config.js';
import { KafkaError } from '../error.js';
import type { ClientPorts } from '../ports.js';
import { formatAddress, sameAddress } from './address.js';
import type { BatchListener, BatchSink } from './batch-channel.js';
import { Connection } from './connection.js';
import { Request } from './request.js';
import { authenticate } from './sasl/authenticate.js';
import { type BrokerVersions, HANDSHAKE_ONLY, afterApiVersions } from './versions.js';

const API_VERSIONS_TRIES = 3;
/** How long a graceful close may take to flush written bytes. */
const LAST_BYTES_TIMEOUT_MS = 1_000;
/** Re-authentication starts after 85% to 95% of the session lifetime (KIP-368). */
const REAUTHENTICATE_FROM_PERCENT = 85;
const REAUTHENTICATE_SPREAD_PERCENT = 11;
/** A lower bound, so that a 1 ms session does not cause a thousand authentications per second. */
const REAUTHENTICATE_MS_MIN = 500;

/** A SASL listener responds to ApiVersions, and closes the connection at any other request without giving a reason. */
export const LOGIN_ADVICE = 'if this listener requires a login, set sasl';

export interface ConnectionOwner {
  /** The connection may have capacity for another request. */
  capacityAvailable(): void;
  /** The connection has been idle for `connectionsMaxIdleMs`, with nothing in flight. */
  idle(): void;
  /** The connection has closed. Called once, and only if it had been open. */
  ended(reason: KafkaError): void;
}

/** An open, negotiated and authenticated connection: a {@link Connection} with its link and timers. */
export class BrokerConnection {
  versions!: BrokerVersions;
  /** Whether another broker relays this connection. */
  isRelayed = false;
  readonly #connection: Connection;
  #timer: Timer | undefined;
  #timerDueMs = Infinity;
  #sessionTimer: Timer | undefined;
  #idleTimer: Timer | undefined;
  #usedMs = 0;
  #isClosingGracefully = false;
  #owner: ConnectionOwner | undefined;
  #authenticating = false;
  #hasReceived = false;
  #abortHandshake: ((reason: KafkaError) => void) | undefined;

  private constructor(
    private readonly link: Link,
    nodeId: number,
    address: Address,
    private readonly config: ClientSettings,
    private readonly ports: ClientPorts,
  ) {
    const about = nodeId < 0 ? `broker at ${formatAddress(address)}` : `broker ${nodeId} at ${formatAddress(address)}`;
    const effects = {
      write: (chunks: readonly Uint8Array[]) => link.write(chunks),
      end: (reason: KafkaError) => this.#end(reason),
      capacityAvailable: () => this.#owner?.capacityAvailable(),
    };
    this.#connection = new Connection({ nodeId, about, clientId: config.clientId }, config, effects, config.observer);
    link.open({
      data: (bytes) => this.#received(ports.clock.monotonicMs(), bytes),
      drained: () => {},
      closed: (reason) => {
        this.#timer?.cancel();
        const advice = this.#disconnectAdvice();
        const detail = (reason?.message ?? 'the broker closed the connection') + (advice ? `; ${advice}` : '');
        this.#connection.end(new KafkaError('DISCONNECTED', detail, { about, cause: reason }));
      },
    });
  }

  /**
   * Connects, negotiates versions and authenticates within `connectTimeoutMs`. Rejects with a KafkaError.
   *
   * `onLinked` receives the connection as soon as the link exists, so that it can be closed during the handshake. With
   * `wantsPush`, it is switched to push mode if the broker supports that. With `via`, that broker relays the connection.
   */
  static async open(
    nodeId: number,
    address: Address,
    config: ClientSettings,
    ports: ClientPorts,
    onLinked: (connection: BrokerConnection) => void,
    wantsPush = false,
    via?: Address,
  ): Promise<BrokerConnection> {
    const deadlineMs = ports.clock.monotonicMs() + config.connectTimeoutMs;
    let link: Link;
    try {
      link = await ports.network.connect(via ?? address, config.connectTimeoutMs);
    } catch (reason) {
      const about = nodeId < 0 ? formatAddress(address) : `broker ${nodeId} at ${formatAddress(address)}`;
      const isAdvertised = !config.bootstrap.some((given) => sameAddress(given, via ?? address));
      const origin = isAdvertised ? " (this address comes from the broker's advertised.listeners)" : '';
      throw new KafkaError('UNREACHABLE', asError(reason).message + origin, { about, cause: reason });
    }
    const opened = new BrokerConnection(link, nodeId, address, config, ports);
    onLinked(opened);
    try {
      opened.versions = await opened.#negotiate(deadlineMs);
      const wrongNode = via === undefined ? opened.#wrongNodeError() : undefined;
      if (wrongNode !== undefined) throw wrongNode;
      await opened.#authenticate(deadlineMs);
      if (via !== undefined) await opened.#openRelay(nodeId, deadlineMs);
      if (wantsPush) await opened.#openPush(deadlineMs);
    } catch (reason) {
      const error = KafkaError.from(reason, 'UNREACHABLE', opened.#connection.identity.about);
      opened.close(error);
      throw error;
    }
    return opened;
  }

  /** Sets the owner, which is notified of capacity, idleness and closure. */
  ownedBy(owner: ConnectionOwner): void {
    this.#owner = owner;
    const { ended } = this.#connection;
    if (ended !== undefined) return queueMicrotask(() => owner.ended(ended));
    this.#usedMs = this.ports.clock.monotonicMs();
    this.#watchIdle(this.config.connectionsMaxIdleMs);
  }

  /** Sets the node ID of a connection that was opened to a bootstrap address. Closes it if it has reached another node. */
  adoptedBy(nodeId: number): void {
    this.#connection.identity = { ...this.#connection.identity, nodeId };
    const wrongNode = this.#wrongNodeError();
    if (wrongNode !== undefined) this.close(wrongNode);
  }

  get inFlight(): number {
    return this.#connection.inFlight;
  }

  /** What the connection is waiting for. */
  get progress(): Pick<Connection, 'requests' | 'receivedMs' | 'expectedAtMs'> {
    return this.#connection;
  }

  /** When the broker's throttle ends; -Infinity if the connection is not throttled. */
  get throttledUntilMs(): number {
    return this.#connection.throttledUntilMs;
  }

  get hasCapacity(): boolean {
    return !this.#authenticating && this.#connection.hasCapacity;
  }

  get isAuthenticating(): boolean {
    return this.#authenticating;
  }

  /** Whether the connection is in push mode and below the broker's limit on subscriptions. */
  get canSubscribe(): boolean {
    return this.#connection.subscriptions?.hasCapacity === true;
  }

  /** Sends a request in the highest common version. Returns an error if it cannot be sent. */
  transmit(nowMs: number, request: Request): KafkaError | undefined {
    if (request.body === HANDSHAKE_ONLY) {
      queueMicrotask(() => request.succeed(this.#connection.identity.nodeId, this.versions.response));
      return undefined;
    }
    const { api, versionMin, versionMax } = request;
    const version = this.versions.pick(api, versionMin, versionMax);
    if (version === undefined) return this.#unsupportedError(api, versionMin, versionMax);
    const failed = this.#connection.transmit(nowMs, request, version);
    this.#usedMs = nowMs;
    if (failed === undefined) this.#scheduleWake(nowMs);
    return failed;
  }

  /** Call when the broker has accepted OpenCalls. */
  openBatches(listener: BatchListener): BatchSink {
    const { link } = this;
    const connection = this.#connection;
    connection.batches = listener;
    return {
      isWritable: () => !this.#authenticating && connection.ended === undefined,
      pendingBytes: () => link.pendingBytes,
      write: (chunks) => link.write(chunks),
      flush: () => link.flush?.(),
      throttle: (throttleMs) => {
        connection.throttle(throttleMs);
        this.config.observer.throttled?.(OpenCalls.name, connection.identity.nodeId, throttleMs);
      },
    };
  }

  /** Closes the connection after flushing written bytes. Nothing may be in flight. */
  closeGracefully(reason: KafkaError): void {
    this.#isClosingGracefully = true;
    this.#connection.end(reason);
  }

  /** Closes immediately. In-flight requests fail with DISCONNECTED, or with CLOSED if that is the reason. */
  close(reason: KafkaError): void {
    this.#connection.end(reason);
  }

  /** Apache Kafka does not report its ID. */
  #wrongNodeError(): KafkaError | undefined {
    const { nodeId, about } = this.#connection.identity;
    const { trunklineNodeId: reachedId } = this.versions.response;
    if (nodeId < 0 || reachedId < 0 || reachedId === nodeId) return undefined;
    // Without a new bootstrap, only this connection could show that the node has been replaced.
    if (this.config.metadataRecoveryStrategy === 'none') return undefined;
    const detail = `node ${reachedId} responds at this address; check DNS and advertised.listeners`;
    return new KafkaError('UNREACHABLE', detail, { about });
  }

  /** A connection belongs to a bootstrap address until the first Metadata response. Later, an outage is more likely. */
  #disconnectAdvice(): string | undefined {
    const isBootstrap = this.#connection.identity.nodeId < 0;
    if (!this.#hasReceived)
      return this.link.rejectionAdvice?.() ?? (isBootstrap ? 'if this listener uses TLS, set tls' : undefined);
    return isBootstrap && this.config.sasl === undefined ? LOGIN_ADVICE : undefined;
  }

  #received(nowMs: number, bytes: Uint8Array): void {
    this.#hasReceived = true;
    if (!this.#authenticating) this.#usedMs = nowMs;
    this.#connection.received(nowMs, bytes);
    // The response may have started a throttle, and nothing else would schedule its end.
    if (this.#connection.ended === undefined) this.#scheduleWake(nowMs);
  }

  /** Activity only updates a timestamp, which avoids resetting the timer on every request. */
  #watchIdle(delayMs: number): void {
    this.#idleTimer = this.ports.clock.after(delayMs, () => {
      const { connectionsMaxIdleMs } = this.config;
      const nowMs = this.ports.clock.monotonicMs();
      if (this.#connection.inFlight > 0) this.#usedMs = nowMs;
      const leftMs = this.#usedMs + connectionsMaxIdleMs - nowMs;
      if (leftMs <= 0) this.#owner?.idle();
      if (this.#connection.ended === undefined) this.#watchIdle(leftMs > 0 ? leftMs : connectionsMaxIdleMs);
    });
  }

  #scheduleWake(nowMs: number): void {
    const { wakeAtMs } = this.#connection;
    if (wakeAtMs >= this.#timerDueMs) return;
    this.#timer?.cancel();
    this.#timerDueMs = wakeAtMs;
    this.#timer = afterPendingIo(this.ports.clock, Math.max(0, wakeAtMs - nowMs), () => {
      this.#timerDueMs = Infinity;
      const now = this.ports.clock.monotonicMs();
      this.#connection.wake(now);
      if (this.#connection.ended === undefined) this.#scheduleWake(now);
    });
  }

  #end(reason: KafkaError): void {
    this.#timer?.cancel();
    this.#sessionTimer?.cancel();
    this.#idleTimer?.cancel();
    this.#abortHandshake?.(reason);
    if ((reason.code === 'CLOSED' || this.#isClosingGracefully) && this.link.pendingBytes > 0) this.#flushAndClose();
    // The requests on a silent connection are retried, so their first copies must not arrive later.
    else if (reason.code === 'TIMED_OUT' && this.link.reset !== undefined) this.link.reset();
    else this.link.destroy();
    this.#owner?.ended(reason);
  }

  /** Flushes written bytes if the broker accepts them in time. */
  #flushAndClose(): void {
    this.link.end();
    this.#timer = this.ports.clock.after(LAST_BYTES_TIMEOUT_MS, () => this.link.destroy());
  }

  /** Sends a handshake request, ahead of queued requests and regardless of the in-flight limits. */
  #sendHandshake<A extends AnyApi>(
    api: A,
    version: number,
    body: BodyOf<A>,
    deadlineMs: number,
  ): Promise<BrokerResponse<A>> {
    return new Promise((resolve, reject) => {
      const request = new Request(api, body, 0, version, deadlineMs, true, true, (error, response) => {
        if (response === undefined) reject(error ?? new KafkaError('DISCONNECTED', 'no response was received'));
        else resolve(response);
      });
      const nowMs = this.ports.clock.monotonicMs();
      const failed = this.#connection.transmit(nowMs, request as unknown as Request, version);
      if (failed !== undefined) reject(failed);
      else this.#scheduleWake(nowMs);
    });
  }

  async #negotiate(deadlineMs: number): Promise<BrokerVersions> {
    let version = ApiVersions.versions[1];
    const { about } = this.#connection.identity;
    for (let attempt = 0; attempt < API_VERSIONS_TRIES; attempt++) {
      const software = { clientSoftwareName: EXTENSION_SOFTWARE_NAME, clientSoftwareVersion: 'unknown' };
      const { body } = await this.#sendHandshake(ApiVersions, version, software, deadlineMs);
      const next = afterApiVersions(version, body);
      if ('versions' in next) return next.versions;
      if ('errorCode' in next) KafkaError.check(next.errorCode, about, 'the broker rejected ApiVersions');
      else version = next.retryVersion;
    }
    throw new KafkaError('UNSUPPORTED_BROKER', 'the broker rejects every ApiVersions version that it advertises', {
      about,
    });
  }

  /** Every failure is retriable, because the broker itself may become reachable. */
  async #openRelay(nodeId: number, deadlineMs: number): Promise<void> {
    const { about } = this.#connection.identity;
    const isSupported = this.versions.rangeOf(OpenRelay) !== undefined;
    const response = isSupported ? await this.#sendHandshake(OpenRelay, 0, { nodeId }, deadlineMs) : undefined;
    if (response?.body.errorCode !== 0) {
      const why = response?.body.errorMessage ?? 'it does not support that';
      throw new KafkaError('UNREACHABLE', `it is unreachable, and another broker did not relay to it: ${why}`, {
        about,
      });
    }
    this.isRelayed = true;
    this.versions = await this.#negotiate(deadlineMs);
  }

  /** If the broker declines, the connection stays plain. */
  async #openPush(deadlineMs: number): Promise<void> {
    const version = this.versions.pick(OpenPush, ...OpenPush.versions);
    if (version === undefined) return;
    const windowBytes = this.config.pushWindowBytes ?? CLIENT_DEFAULTS.pushWindowBytes;
    const { body } = await this.#sendHandshake(OpenPush, version, { windowBytes }, deadlineMs);
    if (body.errorCode !== 0) return;
    this.#connection.enterPushMode({ windowBytes, subscriptionsMax: body.maxSubscriptions });
  }

  async #authenticate(deadlineMs: number): Promise<void> {
    const { sasl } = this.config;
    if (sasl === undefined) return;
    const { about } = this.#connection.identity;
    const exchanging = authenticate(sasl, this.ports, about, (api, body) => {
      const version = this.versions.pick(api, 0, api.versions[1]);
      if (version === undefined) throw this.#unsupportedError(api, 0, api.versions[1]);
      return this.#sendHandshake(api, version, body, deadlineMs);
    });
    const { sessionLifetimeMs } = await this.#withDeadline(exchanging, deadlineMs);
    if (sessionLifetimeMs <= 0) return;
    const percent = REAUTHENTICATE_FROM_PERCENT + this.ports.random.below(REAUTHENTICATE_SPREAD_PERCENT);
    const delayMs = Math.max(REAUTHENTICATE_MS_MIN, Math.floor((sessionLifetimeMs * percent) / 100));
    this.#sessionTimer = this.ports.clock.after(delayMs, () => void this.#reauthenticate());
  }

  /** Enforces the deadline, so that a token provider that never resolves cannot block the connection. */
  async #withDeadline<T>(exchanging: Promise<T>, deadlineMs: number): Promise<T> {
    const { clock } = this.ports;
    let timer: Timer | undefined;
    const overdue = new Promise<never>((_, reject) => {
      this.#abortHandshake = reject;
      timer = clock.after(Math.max(0, deadlineMs - clock.monotonicMs()), () => {
        const { about } = this.#connection.identity;
        reject(new KafkaError('TIMED_OUT', 'authentication timed out', { about }));
      });
    });
    try {
      return await Promise.race([exchanging, overdue]);
    } finally {
      this.#abortHandshake = undefined;
      timer?.cancel();
    }
  }

  /** Re-authenticates (KIP-368). Other requests wait, because none may be interleaved with the exchange. */
  async #reauthenticate(): Promise<void> {
    if (this.isRelayed) return this.close(new KafkaError('DISCONNECTED', 'a relayed connection cannot log in again'));
    this.#authenticating = true;
    this.#connection.subscriptions?.hold();
    try {
      await this.#authenticate(this.ports.clock.monotonicMs() + this.config.connectTimeoutMs);
      this.#authenticating = false;
      const nowMs = this.ports.clock.monotonicMs();
      this.#connection.subscriptions?.release(nowMs);
      this.#connection.batches?.writable();
      this.#connection.wake(nowMs);
      this.#scheduleWake(nowMs);
      this.#owner?.capacityAvailable();
    } catch (reason) {
      this.close(KafkaError.from(reason, 'DISCONNECTED', this.#connection.identity.about));
    }
  }

  #unsupportedError(api: AnyApi, versionMin: number, versionMax: number): KafkaError {
    const range = this.versions.rangeOf(api);
    const supported = range === undefined ? 'does not support it' : `supports versions ${range[0]} to ${range[1]}`;
    const first = Math.max(versionMin, api.versions[0]);
    const last = Math.min(versionMax, api.versions[1]);
    const detail = `${api.name} version ${first} to ${last} is required, but the broker ${supported}`;
    return new KafkaError('UNSUPPORTED_BROKER', detail, { about: this.#connection.identity.about });
  }
}
