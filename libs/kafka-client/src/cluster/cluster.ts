import type { Timer, Uuid } from '@trunkline/kernel';
import type { AnyApi, Decoded, Encodable } from '@trunkline/kafka-protocol';
import type { ClientObserver } from '../observer.js';
import type { ClientPorts } from '../ports.js';

/** A broker as reported by metadata. */
export interface BrokerNode {
  readonly nodeId: number;
  readonly host: string;
  readonly port: number;
  readonly rack: string | undefined;
}

/** A partition as reported by metadata. `leader` is -1 while there is none. */
export interface PartitionImage {
  readonly partition: number;
  readonly leader: number;
  readonly leaderEpoch: number;
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
}

export interface TopicImage {
  readonly name: string;
  /** The zero UUID (22 `A` characters) before Metadata version 10. */
  readonly topicId: Uuid;
  readonly isInternal: boolean;
  /** By partition index, without gaps. */
  readonly partitions: readonly PartitionImage[];
}

/** An immutable snapshot of the cluster metadata. Each change creates a new one. */
export interface ClusterImage {
  readonly clusterId: string | undefined;
  readonly controllerId: number;
  readonly brokers: ReadonlyMap<number, BrokerNode>;
  readonly topics: ReadonlyMap<string, TopicImage>;
  readonly topicsById: ReadonlyMap<Uuid, TopicImage>;
}

/** The coordinator types of FindCoordinator. */
export type CoordinatorType = 'group' | 'transaction' | 'share';

/** The destination of a request. `anyone` picks any available broker and prefers the least busy connection. */
export type Target =
  | { readonly kind: 'anyone' }
  | { readonly kind: 'node'; readonly nodeId: number }
  | { readonly kind: 'controller' }
  | { readonly kind: 'coordinator'; readonly type: CoordinatorType; readonly key: string };

/**
 * Names a connection: requests with the same node and connection name share a socket. The default is `control`.
 *
 * A broker responds to each connection in order, so requests that it may hold (fetches, joins) need their own.
 */
export type ConnectionName = string;

/** A request body, or a function that builds it for the negotiated version. */
export type BodyOf<A extends AnyApi> = Encodable<A['request']> | ((version: number) => Encodable<A['request']>);

export interface RequestOptions {
  /** With the `anyone` target, this broker is chosen only if there is no other. */
  readonly avoid?: number;
  /** Time limit for the response, including connecting. Default: `requestTimeoutMs`. */
  readonly timeoutMs?: number;
  /** The connection to use. Default: `control`. */
  readonly connectionName?: ConnectionName;
  /** The highest API version to use. */
  readonly versionMax?: number;
  /** The lowest API version to use. A broker that lacks it fails the request with UNSUPPORTED_BROKER. */
  readonly versionMin?: number;
  readonly signal?: AbortSignal;
}

export interface SendOptions extends RequestOptions {
  /** Set for Produce with acks=0, which has no response. The callback gets no arguments once the request is written. */
  readonly noResponse?: boolean;
  /** Set if the broker recognises a second copy, so that a silent connection may be replaced on suspicion. */
  readonly isIdempotent?: boolean;
  /** Fails as soon as one connection attempt does, instead of waiting for a connection. Default: false. */
  readonly failsOnConnectError?: boolean;
}

/** The connection that is switched to push mode if its broker supports that. Otherwise it is an ordinary connection. */
export const PUSH_CONNECTION: ConnectionName = 'push';

/** Receives the responses of a subscription. It is never called synchronously inside `subscribe` or `stop`. */
export interface PushListener<A extends AnyApi> {
  response(response: BrokerResponse<A>): void;
  /** Called once, after the last response. Without an error, the subscription was stopped or the broker ended it. */
  ended(error: Error | undefined): void;
}

export interface PushSubscription {
  /** Asks the broker to end the subscription. Responses that are in flight still arrive. */
  stop(): void;
}

export interface PushOptions extends Pick<RequestOptions, 'timeoutMs' | 'versionMin' | 'versionMax'> {
  /** Fails as soon as one connection attempt does, instead of waiting for a connection. Default: false. */
  readonly failsOnConnectError?: boolean;
}

/** Subscriptions on Trunkline's broker: requests that it runs repeatedly, under flow control. */
export interface ClusterPush {
  /** False if the broker is known to lack push mode, or has no capacity for another subscription. */
  isAvailable(nodeId: number): boolean;
  /**
   * Starts a subscription on `PUSH_CONNECTION`. `timeoutMs` limits the wait for each response. If push mode turns
   * out to be unavailable, the subscription ends without a response or an error.
   */
  subscribe<A extends AnyApi>(
    nodeId: number,
    api: A,
    body: BodyOf<A>,
    options: PushOptions,
    listener: PushListener<A>,
  ): PushSubscription;
}

/** A response, its API version and the broker that sent it. */
export interface BrokerResponse<A extends AnyApi> {
  readonly version: number;
  readonly nodeId: number;
  readonly body: Decoded<A['response']>;
}

/** The callback of {@link Cluster.send}. It is called exactly once, and never synchronously inside `send`. */
export type ResponseCallback<A extends AnyApi> = (
  error: Error | undefined,
  response: BrokerResponse<A> | undefined,
) => void;

/**
 * Low-level access to the brokers: connections, API versions, metadata and coordinators. Producers, consumers and the
 * admin client are built on it.
 *
 * Error codes inside a response are left to the caller. `request` and `send` fail only if there is no response.
 */
export interface Cluster {
  readonly ports: ClientPorts;
  /** The client's observer. Every callback is optional. */
  readonly observer: ClientObserver;
  /** The latest metadata. Read it on each use instead of keeping it. */
  readonly image: ClusterImage;
  /** Absent if this implementation has no push mode. */
  readonly push?: ClusterPush;

  /** Whether the broker has stopped responding and accepts no new connection. Absent if that is not monitored. */
  isUnreachable?(nodeId: number): boolean;

  /** Subscribes to metadata changes and returns a function that unsubscribes. */
  onImage(changed: (image: ClusterImage) => void): () => void;

  /**
   * Sends a request and resolves with the response. A request that has been sent is never retried, except that a
   * lookup for `anyone` moves to another broker if its response is overdue. Connects and negotiates a version if needed.
   * Failed connection attempts are retried until the deadline, on other brokers if the
   * target allows it.
   *
   * Rejects with KafkaError UNREACHABLE, DISCONNECTED, TIMED_OUT, PROTOCOL_VIOLATION, UNSUPPORTED_BROKER, ABORTED or
   * CLOSED.
   */
  request<A extends AnyApi>(
    target: Target,
    api: A,
    body: BodyOf<A>,
    options?: RequestOptions,
  ): Promise<BrokerResponse<A>>;

  /** Like `request`, but with a callback and for one node; used for produce and fetch. Each connection preserves order. */
  send<A extends AnyApi>(
    nodeId: number,
    api: A,
    body: BodyOf<A>,
    options: SendOptions,
    callback: ResponseCallback<A>,
  ): void;

  /**
   * Like `request`, but retries after retriable failures and while `codeOf` returns a retriable error code. It backs off
   * between attempts and rediscovers the coordinator or controller when the error calls for it. After `timeoutMs` it
   * rejects with the last error. Without `codeOf`, the first response is final. Use it only for idempotent requests.
   */
  requestWithRetries<A extends AnyApi>(
    target: Target,
    api: A,
    body: BodyOf<A>,
    options: RequestOptions & { readonly codeOf?: (response: Decoded<A['response']>) => number },
  ): Promise<BrokerResponse<A>>;

  /** Returns the version that `request` would use with this node, or with any broker if undefined. Connects if needed. */
  versionOf(nodeId: number | undefined, api: AnyApi, options?: RequestOptions): Promise<number>;

  /**
   * Returns the finalized feature levels (`transaction.version`, `group.version`, `share.version`; KIP-584) that a
   * broker reported when its connection was opened. Connects if needed. Without `nodeId`, any broker is used.
   */
  features(nodeId?: number, options?: RequestOptions): Promise<ReadonlyMap<string, number>>;

  /** Returns a topic's metadata, fetching it if needed. Undefined if the brokers do not know the topic. */
  topic(name: string, options?: { readonly allowAutoCreation?: boolean }): Promise<TopicImage | undefined>;

  /**
   * Refreshes the metadata of these topics and of all watched topics. Concurrent calls share a request. Repeated
   * refreshes of one topic back off, unless `haveChanged` says that the topic is known to have changed.
   */
  refresh(topics?: readonly string[], haveChanged?: boolean): Promise<void>;

  /** Refreshes the topics' metadata every `metadataMaxAgeMs` until the result is released. */
  watch(topics: readonly string[]): { release(): void };

  /** Applies a leader hint from a Produce or Fetch response (KIP-951) if it is newer than the cached leader. */
  learnLeader(topic: string, partition: number, leader: { nodeId: number; epoch: number }, node?: BrokerNode): void;

  /**
   * Marks a partition's cached leader as stale and schedules a refresh. Concurrent calls share a request, which goes to
   * the broker `avoid` only if there is no other. The default is the cached leader, which may be cut off from the others.
   */
  invalidateLeader(topic: string, partition: number, avoid?: number): void;

  /**
   * Returns the coordinator's node ID, looking it up if needed. Rejects like `request`, or with FindCoordinator's error.
   */
  coordinator(type: CoordinatorType, key: string, options?: RequestOptions): Promise<number>;
  /** Drops the cached coordinator, so that the next `coordinator` call looks it up. */
  forgetCoordinator(type: CoordinatorType, key: string): void;
  /**
   * Rises whenever a cached coordinator is dropped or replaced.
   * @internal
   */
  readonly coordinatorChanges?: number;

  /** Closes the connections with this name to all brokers. Their pending requests fail with DISCONNECTED. */
  closeConnections(connectionName: ConnectionName): void;

  /** Starts a timer on the client's clock. */
  after(delayMs: number, run: () => void): Timer;
}
