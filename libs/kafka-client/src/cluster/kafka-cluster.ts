import { type Timer, invariant } from '@trunkline/kernel';
import { type AnyApi, ApiVersions } from '@trunkline/kafka-protocol';
import type { ClientSettings } from '../config.js';
import type { BatchListener, BatchSink } from '../connection/batch-channel.js';
import type { BrokerConnection } from '../connection/broker-connection.js';
import type { Node } from '../connection/node.js';
import { CONTROL_CONNECTION, Nodes } from '../connection/nodes.js';
import { Request } from '../connection/request.js';
import { SilenceMonitor } from '../connection/silence-monitor.js';
import { SubscriptionRequest } from '../connection/subscription-request.js';
import { HANDSHAKE_ONLY } from '../connection/versions.js';
import { KafkaError } from '../error.js';
import type { ClientObserver } from '../observer.js';
import type { ClientPorts } from '../ports.js';
import type {
  BrokerResponse,
  ResponseCallback,
  RequestOptions,
  BodyOf,
  BrokerNode,
  Cluster,
  ClusterImage,
  ClusterPush,
  CoordinatorType,
  ConnectionName,
  SendOptions,
  Target,
  TopicImage,
} from './cluster.js';
import { PUSH_CONNECTION } from './cluster.js';
import { Coordinators } from './coordinators.js';
import { MetadataCache } from './metadata-cache.js';
import { type Attempt, RequestRouter, type RetriedRequestOptions } from './request-router.js';
import { RetryTimers, abortedBy } from './retry-timers.js';

const VERSION_MAX = 32_767;
const SOFTWARE = { clientSoftwareName: 'trunkline', clientSoftwareVersion: '0' };

/** Implements {@link Cluster} over real connections. */
export class KafkaCluster implements Cluster {
  readonly #nodes: Nodes;
  readonly #metadata: MetadataCache;
  readonly #coordinators: Coordinators;
  readonly #timers: RetryTimers;
  readonly #monitor: SilenceMonitor;
  readonly #router: RequestRouter;
  #closed: KafkaError | undefined;

  readonly push: ClusterPush = {
    isAvailable: (nodeId) => this.#nodes.get(nodeId)?.mayPush ?? true,
    subscribe: (nodeId, api, body, options, listener) => {
      const { versionMin = 0, versionMax = VERSION_MAX, timeoutMs = this.config.requestTimeoutMs } = options;
      const versions = [versionMin, versionMax] as const;
      const { failsOnConnectError } = options;
      const nowMs = this.#nowMs();
      const request = new SubscriptionRequest(api, body, versions, nowMs, timeoutMs, listener, failsOnConnectError);
      this.#enqueue(this.#nodes.get(nodeId), nodeId, request, PUSH_CONNECTION);
      return request;
    },
  };

  constructor(
    readonly config: ClientSettings,
    readonly ports: ClientPorts,
  ) {
    this.#nodes = new Nodes(config.bootstrap, {
      config,
      ports,
      onConnectionError: ({ nodeId }) => this.#onConnectionError(nodeId),
      relayFor: ({ nodeId }) => this.#nodes.relayFor(nodeId),
    });
    this.#timers = new RetryTimers(ports.clock);
    const verifyRoles = (nodeId: number, includesCoordinators: boolean): void => {
      this.#metadata.invalidateBrokers();
      if (includesCoordinators) this.#coordinators.verify(nodeId);
    };
    this.#monitor = new SilenceMonitor(this.#nodes, { config, ports, verifyRoles });
    const onDeposed = (nodeId: number): void => this.#monitor.onDeposed(nodeId);
    this.#metadata = new MetadataCache(this, config, this.#nodes, this.#timers, onDeposed);
    this.#coordinators = new Coordinators(this, config, this.#nodes, onDeposed);
    this.#router = new RequestRouter(this, {
      nodes: this.#nodes,
      metadata: this.#metadata,
      timers: this.#timers,
      requestFromNode: (...request) => this.#requestFromNode(...request),
    });
  }

  get observer(): ClientObserver {
    return this.config.observer;
  }

  get image(): ClusterImage {
    return this.#metadata.image;
  }

  isUnreachable(nodeId: number): boolean {
    return this.#nodes.get(nodeId)?.isCutOff === true;
  }

  onImage(changed: (image: ClusterImage) => void): () => void {
    return this.#metadata.onImage(changed);
  }

  send<A extends AnyApi>(
    nodeId: number,
    api: A,
    body: BodyOf<A>,
    options: SendOptions,
    callback: ResponseCallback<A>,
  ): void {
    const { failsOnConnectError = false } = options;
    const request = this.#createRequest(api, body, options, this.#deadlineMs(options), failsOnConnectError, callback);
    request.isIdempotent = options.isIdempotent === true;
    this.#enqueue(this.#nodes.get(nodeId), nodeId, request, options.connectionName);
  }

  request<A extends AnyApi>(
    target: Target,
    api: A,
    body: BodyOf<A>,
    options: RequestOptions = {},
  ): Promise<BrokerResponse<A>> {
    return this.#router.request(target, api, body, options, options.avoid);
  }

  requestWithRetries<A extends AnyApi>(
    target: Target,
    api: A,
    body: BodyOf<A>,
    options: RetriedRequestOptions<A>,
  ): Promise<BrokerResponse<A>> {
    return this.#router.requestWithRetries(target, api, body, options);
  }

  async versionOf(nodeId: number | undefined, api: AnyApi, options: RequestOptions = {}): Promise<number> {
    const { versions } = await this.#connected(nodeId, options);
    const version = versions.pick(api, options.versionMin ?? 0, options.versionMax ?? VERSION_MAX);
    if (version !== undefined) return version;
    throw new KafkaError('UNSUPPORTED_BROKER', `no supported version of ${api.name} is in the required range`, {
      about: nodeId === undefined ? 'the cluster' : `broker ${nodeId}`,
    });
  }

  async features(nodeId?: number, options: RequestOptions = {}): Promise<ReadonlyMap<string, number>> {
    return (await this.#connected(nodeId, options)).versions.features;
  }

  topic(name: string, options: { readonly allowAutoCreation?: boolean } = {}): Promise<TopicImage | undefined> {
    return this.#metadata.topic(name, options.allowAutoCreation ?? false);
  }

  refresh(topics: readonly string[] = [], haveChanged = false): Promise<void> {
    return this.#metadata.refresh(topics, haveChanged);
  }

  watch(topics: readonly string[]): { release(): void } {
    return this.#metadata.watch(topics);
  }

  learnLeader(topic: string, partition: number, leader: { nodeId: number; epoch: number }, node?: BrokerNode): void {
    this.#metadata.learnLeader(topic, partition, leader, node);
  }

  invalidateLeader(topic: string, partition: number, avoid?: number): void {
    this.#metadata.invalidate(topic, partition, avoid);
  }

  coordinator(type: CoordinatorType, key: string, options: RequestOptions = {}): Promise<number> {
    return this.#coordinators.find(type, key, options);
  }

  /** @internal */
  get coordinatorChanges(): number {
    return this.#coordinators.changes;
  }

  forgetCoordinator(type: CoordinatorType, key: string): void {
    this.#coordinators.forget(type, key);
  }

  /**
   * Lets a connection carry call frames. Call it from the callback of its OpenCalls. Undefined if it has closed.
   *
   * @internal
   */
  openBatches(nodeId: number, connectionName: ConnectionName, listener: BatchListener): BatchSink | undefined {
    return this.#connectionOf(nodeId, connectionName)?.connection?.openBatches(listener);
  }

  /** With `nodeId`, closes only the connection to that broker. */
  closeConnections(connectionName: ConnectionName, nodeId?: number): void {
    invariant(connectionName !== CONTROL_CONNECTION, 'the control connection is shared and cannot be closed');
    this.#nodes.closeConnections(connectionName, nodeId);
  }

  after(delayMs: number, run: () => void): Timer {
    return this.ports.clock.after(delayMs, run);
  }

  /** Closes every connection. In-flight and queued requests fail with CLOSED. */
  close(): void {
    if (this.#closed !== undefined) return;
    this.#closed = new KafkaError('CLOSED', 'the client is closed');
    this.#timers.close(this.#closed);
    this.#monitor.close();
    this.#metadata.close(this.#closed);
    this.#coordinators.close(this.#closed);
    this.#nodes.close(this.#closed);
  }

  #nowMs(): number {
    return this.ports.clock.monotonicMs();
  }

  #deadlineMs(options: RequestOptions): number {
    return this.#nowMs() + (options.timeoutMs ?? this.config.requestTimeoutMs);
  }

  #createRequest<A extends AnyApi>(
    api: A,
    body: BodyOf<A>,
    options: SendOptions,
    deadlineMs: number,
    failsOnConnectError: boolean,
    callback: ResponseCallback<A>,
  ): Request<A> {
    const { versionMin = 0, versionMax = VERSION_MAX } = options;
    const noResponse = options.noResponse ?? false;
    return new Request(api, body, versionMin, versionMax, deadlineMs, !noResponse, failsOnConnectError, callback);
  }

  #enqueue<A extends AnyApi>(
    node: Node | undefined,
    nodeId: number,
    request: Request<A>,
    connectionName = CONTROL_CONNECTION,
  ): void {
    const failed =
      this.#closed ??
      (node?.address === undefined
        ? new KafkaError('UNREACHABLE', 'the broker is not in the cluster metadata', { about: `broker ${nodeId}` })
        : this.#nodes.connection(node, connectionName).enqueue(request as unknown as Request));
    if (failed === undefined) return this.#monitor.watch();
    if (node?.address === undefined) this.#metadata.invalidateBrokers();
    queueMicrotask(() => request.fail(failed));
  }

  #requestFromNode<A extends AnyApi>(
    nodeId: number,
    api: A,
    body: BodyOf<A>,
    options: RequestOptions,
    deadlineMs: number,
    failsOnConnectError: boolean,
    tracked: Attempt<A>,
  ): Promise<BrokerResponse<A>> {
    return new Promise((resolve, reject) => {
      const { signal } = options;
      const aborted = (): void => request.fail(abortedBy(signal));
      const request = this.#createRequest(api, body, options, deadlineMs, failsOnConnectError, (error, response) => {
        signal?.removeEventListener('abort', aborted);
        if (response === undefined) reject(error ?? new KafkaError('DISCONNECTED', 'no response was received'));
        else resolve(response);
      });
      tracked.sent = request;
      request.mayMove = tracked.mayMove;
      if (signal?.aborted === true) return aborted();
      signal?.addEventListener('abort', aborted, { once: true });
      this.#enqueue(this.#nodes.get(nodeId), nodeId, request, options.connectionName);
    });
  }

  async #connected(nodeId: number | undefined, options: RequestOptions): Promise<BrokerConnection> {
    if (nodeId === undefined) return await this.#anyConnected(options);
    const open = this.#connectionOf(nodeId, options.connectionName)?.connection;
    if (open !== undefined) return open;
    await this.request({ kind: 'node', nodeId }, ApiVersions, HANDSHAKE_ONLY, options);
    const connection = this.#connectionOf(nodeId, options.connectionName)?.connection;
    if (connection !== undefined) return connection;
    throw new KafkaError('DISCONNECTED', 'the connection closed immediately', { about: `broker ${nodeId}` });
  }

  /** Moves on to another broker if the chosen one disconnects or leaves the cluster during the request. */
  async #anyConnected(options: RequestOptions): Promise<BrokerConnection> {
    const deadlineMs = this.#deadlineMs(options);
    let nodeId = await this.#router.resolve({ kind: 'anyone' }, options, deadlineMs);
    for (;;) {
      const open = this.#connectionOf(nodeId, options.connectionName)?.connection;
      if (open !== undefined) return open;
      const timeoutMs = Math.max(1, deadlineMs - this.#nowMs());
      ({ nodeId } = await this.requestWithRetries({ kind: 'anyone' }, ApiVersions, SOFTWARE, {
        ...options,
        timeoutMs,
      }));
    }
  }

  #connectionOf(nodeId: number, connectionName: ConnectionName = CONTROL_CONNECTION) {
    return this.#nodes.get(nodeId)?.connections.get(connectionName);
  }

  #onConnectionError(nodeId: number): void {
    if (this.#closed !== undefined) return;
    this.#coordinators.forgetNode(nodeId);
    if (nodeId >= 0) this.#metadata.invalidateBrokers();
  }
}
