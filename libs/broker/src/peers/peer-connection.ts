import {
  ApiError,
  type Clock,
  type Link,
  type NodeId,
  type Random,
  type Timer,
  asError,
  systemCode,
  ExponentialBackoff,
} from '@trunkline/kernel';
import {
  type AnyApi,
  ApiVersions,
  type Decoded,
  correlationIdOf,
  decodeResponse,
  encodeRequest,
  errorCode,
} from '@trunkline/kafka-protocol';
import { ResponseAssembler } from './response-assembler.js';
import { API_VERSIONS_VERSION, VERSIONS_REQUEST, PeerVersions } from './peer-versions.js';
import type { PeerAddress, PeerLogin, PeerNetwork } from './peer-network.js';
import { PeerGone, type PeerResponse, PeerSilent } from './peers.js';
import { PendingRequest } from './pending-request.js';

/** Limits of one connection to a node. */
export interface PeerLimits {
  /** Pending requests, including those that wait for the connection. */
  readonly pendingRequestsMax: number;
  /** Unsent bytes above which the next request waits. */
  readonly outboundBytesMax: number;
  /** The size of one response. */
  readonly responseBytesMax: number;
  /** The timeout for connecting, for the ApiVersions exchange, and for each step of a login. */
  readonly connectMsMax: number;
  /** The initial and the maximum backoff after a failed connection. */
  readonly reconnectMs: number;
  readonly reconnectMsMax: number;
}

export const PEER_LIMITS: PeerLimits = Object.freeze({
  pendingRequestsMax: 256,
  outboundBytesMax: 4 * 1024 * 1024,
  responseBytesMax: 104_857_600,
  connectMsMax: 2_000,
  reconnectMs: 20,
  reconnectMsMax: 500,
});

export interface PeerConnectionOptions {
  readonly nodeId: NodeId;
  /** The node's current address, or undefined if it is unknown. */
  readonly address: () => PeerAddress | undefined;
  readonly clientId: string;
  readonly network: PeerNetwork;
  readonly clock: Clock;
  readonly random: Random;
  readonly limits: PeerLimits;
  /** Called when a connection closes or cannot be established. */
  readonly lost: (refused: boolean) => void;
}

/** A session is renewed before the first request after this share of its lifetime (KIP-368). */
const RENEWAL_SHARE = 0.5;

/** A timer that is later than this shows that this process was stalled. Responses then get as long to be read. */
const STALL_MS = 100;

/** Why a connection is closed so that the next one resolves the host name again. */
export const MISDIRECTED = 'cannot be reached: another node responds at its address';
const OTHER_CLUSTER = errorCode('INCONSISTENT_CLUSTER_ID');

interface Sent {
  readonly pending: PendingRequest;
  readonly version: number;
  readonly correlationId: number;
  /** How long it waited for the connection. That time counts against its caller, but not against the connection. */
  readonly queuedMs: number;
}

/**
 * One connection to one node. Requests are pipelined, and responses arrive in request order.
 *
 * It connects on demand. A response that is late, malformed or out of order closes the connection, because later
 * responses could no longer be matched to their requests.
 */
export class PeerConnection {
  /** The bytes received so far, across reconnections. */
  receivedBytes = 0;
  readonly #options: PeerConnectionOptions;
  readonly #backoff: ExponentialBackoff;
  #waiting: PendingRequest[] = [];
  #sent: Sent[] = [];
  #link: Link | undefined;
  #assembler: ResponseAssembler;
  #versions: PeerVersions | undefined;
  #login: PeerLogin | undefined;
  /** From when no request may be sent before a login. */
  #loginDueMs = Infinity;
  #isLoggingIn = false;
  #connecting = false;
  #nextConnectMs = -Infinity;
  #correlationId = 0;
  #deadline: { readonly atMs: number; readonly timer: Timer } | undefined;
  #reconnect: Timer | undefined;
  #closed = false;

  constructor(options: PeerConnectionOptions) {
    this.#options = options;
    const { random, limits } = options;
    this.#backoff = new ExponentialBackoff(
      { initialMs: limits.reconnectMs, maxMs: limits.reconnectMsMax, jitter: 'proportional-ceil' },
      random,
    );
    this.#assembler = this.#newAssembler();
  }

  /** Queues a request. The request always settles eventually. */
  send(pending: PendingRequest): void {
    const { limits, nodeId } = this.#options;
    if (this.#closed)
      return pending.reject(new PeerGone(nodeId, 'cannot be contacted: this node is shutting down', false));
    if (this.#waiting.length + this.#sent.length >= limits.pendingRequestsMax) {
      const why = `${limits.pendingRequestsMax} requests to node ${nodeId} are already pending`;
      return pending.reject(new ApiError('THROTTLING_QUOTA_EXCEEDED', why));
    }
    this.#waiting.push(pending);
    this.#watchDeadline(pending.deadlineMs);
    if (this.#versions !== undefined) this.#flush();
    else if (this.#link === undefined) this.#connectSoon();
  }

  /** Closes the connection, and rejects pending requests. */
  close(): void {
    this.#closed = true;
    this.#reconnect?.cancel();
    this.#deadline?.timer.cancel();
    this.#deadline = undefined;
    const link = this.#link;
    this.#reset();
    this.#rejectAll(new PeerGone(this.#options.nodeId, 'cannot be contacted: this node is shutting down', false));
    link?.end();
  }

  /** Drops the connection if it is open, and rejects its requests. The next request reconnects. */
  disconnect(why: string): void {
    if (this.#link !== undefined) this.#disconnect(why);
  }

  #connectSoon(): void {
    if (this.#connecting || this.#reconnect !== undefined || this.#closed) return;
    const { clock } = this.#options;
    const waitMs = this.#nextConnectMs - clock.monotonicMs();
    if (waitMs <= 0) return void this.#connect();
    this.#reconnect = clock.after(waitMs, () => {
      this.#reconnect = undefined;
      if (this.#waiting.length > 0) void this.#connect();
    });
  }

  /** Never rejects. */
  async #connect(): Promise<void> {
    const { address, network, limits } = this.#options;
    const where = address();
    if (where === undefined) return this.#notConnected(new Error('its address is unknown'));
    this.#connecting = true;
    const assembler = this.#assembler; // Each connection has its own assembler.
    let link: Link;
    try {
      link = await network.connect(where, limits.connectMsMax, { borrows: true, room: () => assembler.unfilled });
    } catch (reason) {
      this.#connecting = false;
      return this.#notConnected(asError(reason), systemCode(reason) === 'ECONNREFUSED');
    }
    this.#connecting = false;
    this.#login = network.loginFor?.(where);
    this.#loginDueMs = this.#login === undefined ? Infinity : -Infinity;
    this.#opened(link);
  }

  #notConnected(reason: Error, refused = false): void {
    const { nodeId, clock, lost } = this.#options;
    this.#nextConnectMs = clock.monotonicMs() + this.#backoff.next();
    this.#rejectAll(new PeerGone(nodeId, `cannot be reached: ${reason.message}`, refused, { cause: reason }));
    if (!this.#closed) lost(refused);
  }

  #opened(link: Link): void {
    const { clock, limits } = this.#options;
    link.open({
      data: (bytes) => {
        if (this.#link === link) this.#received(bytes);
      },
      drained: () => {
        if (this.#link === link && this.#versions !== undefined) this.#flush();
      },
      closed: (reason) => {
        if (this.#link === link)
          this.#disconnect(`closed the connection${reason === undefined ? '' : `: ${reason.message}`}`);
      },
    });
    if (this.#closed) return link.destroy();
    this.#link = link;
    const deadlineMs = clock.monotonicMs() + limits.connectMsMax;
    const handshake = new PendingRequest(
      ApiVersions,
      VERSIONS_REQUEST,
      deadlineMs,
      limits.connectMsMax,
      (response) => this.#onApiVersions(response as Decoded<(typeof ApiVersions)['response']>),
      () => {}, // A failure closes the connection.
    );
    this.#write(handshake, API_VERSIONS_VERSION);
    this.#watchDeadline(deadlineMs);
  }

  #onApiVersions(response: Decoded<(typeof ApiVersions)['response']>): void {
    const { trunklineNodeId: reachedId } = response;
    if (reachedId >= 0 && reachedId !== this.#options.nodeId) return this.#disconnect(MISDIRECTED);
    if (this.#login === undefined) this.#backoff.reset();
    this.#versions = new PeerVersions(this.#options.nodeId, response);
    this.#flush();
  }

  /** Never rejects. A failure closes the connection. */
  async #logIn(login: PeerLogin): Promise<void> {
    const [link, startedMs] = [this.#link, this.#options.clock.monotonicMs()];
    this.#isLoggingIn = true;
    try {
      const lifetimeMs = await login((api, request) => this.#sendLogin(link, api, request));
      if (this.#link !== link) return;
      this.#loginDueMs = startedMs + lifetimeMs * RENEWAL_SHARE;
    } catch (reason) {
      if (this.#link === link) this.#disconnect(`did not accept this node's login: ${asError(reason).message}`);
      return;
    }
    this.#isLoggingIn = false;
    this.#backoff.reset();
    this.#writeWaiting();
  }

  #sendLogin<A extends AnyApi>(link: Link | undefined, api: A, request: unknown): Promise<PeerResponse<A>> {
    const { clock, limits, nodeId } = this.#options;
    return new Promise((resolve, reject) => {
      if (this.#link !== link) return reject(new PeerGone(nodeId, 'closed the connection', false));
      // A renewal is answered after the requests before it, which may be parked.
      const earlier = this.#sent.map(({ pending }) => pending.deadlineMs);
      const deadlineMs = Math.max(clock.monotonicMs(), ...earlier) + limits.connectMsMax;
      const onResponse = (response: unknown): void => resolve(response as PeerResponse<A>);
      this.#writeNewest(new PendingRequest(api, request, deadlineMs, limits.connectMsMax, onResponse, reject));
      this.#watchDeadline(deadlineMs);
    });
  }

  #flush(): void {
    if (this.#isLoggingIn) return;
    const login = this.#login;
    if (login !== undefined && this.#options.clock.monotonicMs() >= this.#loginDueMs) void this.#logIn(login);
    else this.#writeWaiting();
  }

  #writeWaiting(): void {
    const { outboundBytesMax } = this.#options.limits;
    let taken = 0;
    for (const pending of this.#waiting) {
      if (this.#link === undefined || this.#link.pendingBytes > outboundBytesMax) break;
      taken += 1;
      if (!pending.settled) this.#writeNewest(pending);
    }
    this.#waiting.splice(0, taken);
  }

  #writeNewest(pending: PendingRequest): void {
    try {
      this.#write(pending, this.#versions!.of(pending.api));
    } catch (reason) {
      pending.reject(asError(reason)); // No common version can encode it. Nothing was written.
    }
  }

  #write(pending: PendingRequest, version: number): void {
    const correlationId = this.#correlationId;
    const header = { correlationId, clientId: this.#options.clientId };
    const chunks = encodeRequest(pending.api, version, header, pending.request as never);
    this.#correlationId = (correlationId + 1) | 0;
    const queuedMs = Math.max(0, this.#options.clock.monotonicMs() - (pending.deadlineMs - pending.timeoutMs));
    this.#sent.push({ pending, version, correlationId, queuedMs });
    this.#link!.write(chunks);
  }

  #received(bytes: Uint8Array): void {
    const link = this.#link;
    this.receivedBytes += bytes.byteLength;
    try {
      for (const frame of this.#assembler.push(bytes)) {
        this.#onResponse(frame);
        if (this.#link !== link) return; // The response's callback may have closed the connection.
      }
    } catch (reason) {
      this.#disconnect(`sent a malformed response: ${asError(reason).message}`);
    }
  }

  #onResponse(frame: Uint8Array): void {
    const first = this.#sent[0];
    const correlationId = correlationIdOf(frame);
    if (first === undefined || first.correlationId !== correlationId) {
      throw new Error(`got correlation id ${correlationId}, expected ${first?.correlationId ?? 'none'}`);
    }
    const response: unknown = decodeResponse(first.pending.api, first.version, frame).body;
    this.#sent.shift();
    first.pending.resolve(response);
    if (Reflect.get(Object(response), 'errorCode') === OTHER_CLUSTER) this.disconnect(MISDIRECTED);
  }

  #disconnect(why: string): void {
    const { nodeId, clock, lost } = this.#options;
    const link = this.#link;
    this.#reset();
    link?.destroy();
    this.#nextConnectMs = clock.monotonicMs() + this.#backoff.next();
    this.#rejectAll(new PeerGone(nodeId, why, false));
    if (!this.#closed) lost(false);
  }

  #reset(): void {
    this.#link = undefined;
    this.#versions = undefined;
    this.#isLoggingIn = false;
    this.#assembler = this.#newAssembler();
  }

  #newAssembler(): ResponseAssembler {
    const memoryFor = (bytes: number): Uint8Array => {
      const pending = this.#sent[0]?.pending;
      pending?.responseStarted();
      return pending?.into?.(bytes) ?? new Uint8Array(bytes);
    };
    return new ResponseAssembler(this.#options.limits.responseBytesMax, memoryFor);
  }

  #rejectAll(reason: Error): void {
    const all = [...this.#sent.splice(0).map(({ pending }) => pending), ...this.#waiting.splice(0)];
    for (const pending of all) pending.reject(reason);
  }

  /** Keeps one timer for all requests, set to the earliest deadline. */
  #watchDeadline(atMs: number, isGrace = false): void {
    if (this.#deadline !== undefined && this.#deadline.atMs <= atMs) return;
    this.#deadline?.timer.cancel();
    const { clock } = this.#options;
    const timer = clock.after(Math.max(0, atMs - clock.monotonicMs()), () => {
      this.#deadline = undefined;
      const nowMs = clock.monotonicMs();
      if (!isGrace && nowMs > atMs + STALL_MS) this.#watchDeadline(nowMs + STALL_MS, true);
      else this.#checkDeadlines(nowMs);
    });
    this.#deadline = { atMs, timer };
  }

  /**
   * A request closes the connection once it has been in flight for its whole timeout, even if it was aborted, because
   * later responses would wait behind its own. Closing sooner would repeat a slow handshake indefinitely.
   */
  #checkDeadlines(nowMs: number): void {
    const all = [...this.#sent.map(({ pending }) => pending), ...this.#waiting];
    const silent = this.#sent.find(({ pending, queuedMs }) => pending.deadlineMs + queuedMs <= nowMs);
    for (const pending of all) if (pending.deadlineMs <= nowMs) this.#timeOut(pending);
    this.#waiting = this.#waiting.filter(({ settled }) => !settled);
    if (silent !== undefined) this.#disconnect(`did not respond for ${silent.pending.timeoutMs} ms`);
    const deadlines = [
      ...this.#sent.map(({ pending, queuedMs }) => pending.deadlineMs + (pending.settled ? queuedMs : 0)),
      ...this.#waiting.map(({ deadlineMs }) => deadlineMs),
    ];
    if (deadlines.length > 0) this.#watchDeadline(Math.min(...deadlines));
  }

  #timeOut(pending: PendingRequest): void {
    pending.reject(new PeerSilent(this.#options.nodeId, pending.api.name, pending.timeoutMs));
  }
}
