import { type AnyApi, type Decoded, isRetriable } from '@trunkline/kafka-protocol';
import type { ClientSettings } from '../config.js';
import { jitteredRetryMs } from '../backoff.js';
import type { Nodes } from '../connection/nodes.js';
import type { Request } from '../connection/request.js';
import { KafkaError } from '../error.js';
import type { BrokerResponse, RequestOptions, BodyOf, Cluster, Target } from './cluster.js';
import type { MetadataCache } from './metadata-cache.js';
import type { RetryTimers } from './retry-timers.js';

/** Limits how often an overdue request moves, so that it gets a response even if every broker is slow. */
const MOVES_MAX = 2;

export type RetriedRequestOptions<A extends AnyApi> = RequestOptions & {
  readonly codeOf?: (response: Decoded<A['response']>) => number;
};

/** One attempt of a request. The sender sets `sent`. */
export interface Attempt<A extends AnyApi> {
  readonly mayMove: boolean;
  sent?: Request<A>;
}

type RoutedCluster = Pick<Cluster, 'ports' | 'image' | 'refresh' | 'coordinator' | 'forgetCoordinator'> & {
  readonly config: ClientSettings;
};

interface RouterDependencies {
  readonly nodes: Nodes;
  readonly metadata: MetadataCache;
  readonly timers: RetryTimers;
  readonly requestFromNode: <A extends AnyApi>(
    nodeId: number,
    api: A,
    body: BodyOf<A>,
    options: RequestOptions,
    deadlineMs: number,
    failsOnConnectError: boolean,
    attempt: Attempt<A>,
  ) => Promise<BrokerResponse<A>>;
}

/** Chooses the broker for a request's target, and fails over and retries until the request's deadline. */
export class RequestRouter {
  constructor(
    private readonly cluster: RoutedCluster,
    private readonly deps: RouterDependencies,
  ) {}

  /** Tries other brokers until one has been sent the request. */
  async request<A extends AnyApi>(
    target: Target,
    api: A,
    body: BodyOf<A>,
    options: RequestOptions,
    avoid: number | undefined,
  ): Promise<BrokerResponse<A>> {
    const deadlineMs = this.#deadlineMs(options);
    let avoided = avoid;
    let moves = 0;
    for (let attempt = 1; ; attempt++) {
      const nodeId = await this.resolve(target, options, deadlineMs, avoided);
      const request: Attempt<A> = { mayMove: target.kind === 'anyone' && moves < MOVES_MAX };
      try {
        return await this.deps.requestFromNode(nodeId, api, body, options, deadlineMs, target.kind !== 'node', request);
      } catch (reason) {
        const error = KafkaError.from(reason, 'DISCONNECTED');
        if (request.sent?.hasMoved === true) {
          moves += 1;
          continue;
        }
        const wasSent = request.sent !== undefined && request.sent.version >= 0;
        const isFinal = wasSent || target.kind === 'node' || !error.retriable || error.code === 'OVERLOADED';
        const delayMs = this.#delayMs(attempt);
        if (isFinal || this.#nowMs() + delayMs >= deadlineMs) throw error;
        avoided = nodeId;
        if (target.kind === 'coordinator') this.cluster.forgetCoordinator(target.type, target.key);
        // Another broker may respond immediately, so back off only after every broker has been tried.
        if (target.kind !== 'anyone' || !this.#canRetryImmediately(attempt))
          await this.deps.timers.sleep(delayMs, options.signal);
      }
    }
  }

  /** Also repeats a request that was sent, after a retriable error. */
  async requestWithRetries<A extends AnyApi>(
    target: Target,
    api: A,
    body: BodyOf<A>,
    options: RetriedRequestOptions<A>,
  ): Promise<BrokerResponse<A>> {
    const deadlineMs = this.#deadlineMs(options);
    const { codeOf } = options;
    /** The broker that last returned a retriable error. It may be partitioned from the others, so prefer another. */
    let avoided = options.avoid;
    for (let attempt = 1; ; attempt++) {
      let last: KafkaError;
      try {
        const timeoutMs = Math.max(1, deadlineMs - this.#nowMs());
        const response = await this.request(target, api, body, { ...options, timeoutMs }, avoided);
        const code = codeOf === undefined ? 0 : codeOf(response.body);
        if (code === 0 || !isRetriable(code)) return response;
        avoided = response.nodeId;
        last = KafkaError.ofCode(code, `${api.name} at broker ${response.nodeId}`)!;
      } catch (reason) {
        last = KafkaError.from(reason, 'DISCONNECTED');
        if (!last.retriable) throw last;
      }
      const delayMs = this.#delayMs(attempt);
      if (this.#nowMs() + delayMs >= deadlineMs) throw last;
      this.#invalidate(target, last);
      await this.deps.timers.sleep(delayMs, options.signal);
    }
  }

  async resolve(target: Target, options: RequestOptions, deadlineMs: number, avoided?: number): Promise<number> {
    switch (target.kind) {
      case 'node':
        return target.nodeId;
      case 'anyone': {
        const rebootstraps = this.cluster.config.metadataRecoveryStrategy === 'rebootstrap';
        return this.deps.nodes.pickAny(this.cluster.ports.random, rebootstraps, avoided).nodeId;
      }
      case 'controller': {
        if (this.cluster.image.controllerId < 0 || avoided !== undefined) await this.cluster.refresh([]);
        const { controllerId } = this.cluster.image;
        if (controllerId >= 0) return controllerId;
        return await this.resolve({ kind: 'anyone' }, options, deadlineMs, avoided);
      }
      case 'coordinator': {
        const timeoutMs = Math.max(1, deadlineMs - this.#nowMs());
        return await this.cluster.coordinator(target.type, target.key, { ...options, timeoutMs });
      }
    }
  }

  #nowMs(): number {
    return this.cluster.ports.clock.monotonicMs();
  }

  #deadlineMs(options: RequestOptions): number {
    return this.#nowMs() + (options.timeoutMs ?? this.cluster.config.requestTimeoutMs);
  }

  #canRetryImmediately(attempt: number): boolean {
    return attempt < this.cluster.config.bootstrap.length + this.cluster.image.brokers.size;
  }

  /** Invalidates the cached coordinator or broker list that the error shows to be stale. */
  #invalidate(target: Target, last: KafkaError): void {
    if (target.kind === 'coordinator' && !last.is('COORDINATOR_LOAD_IN_PROGRESS', 'CONCURRENT_TRANSACTIONS'))
      this.cluster.forgetCoordinator(target.type, target.key);
    if (target.kind === 'controller' || last.is('UNREACHABLE', 'NOT_CONTROLLER'))
      this.deps.metadata.invalidateBrokers();
  }

  #delayMs(failures: number): number {
    return jitteredRetryMs(this.cluster.config, failures, this.cluster.ports.random);
  }
}
