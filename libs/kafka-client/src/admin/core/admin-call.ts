import { ApiError, sleep } from '@trunkline/kernel';
import type { AnyApi } from '@trunkline/kafka-protocol';
import type { BrokerResponse, RequestOptions, BodyOf, Cluster, ConnectionName, Target } from '../../cluster/cluster.js';
import { KafkaError } from '../../error.js';
import { type AdminSettings, type CallOptions, requireInteger } from '../admin-options.js';

/** State shared by all calls of one admin. */
export interface AdminScope {
  readonly cluster: Cluster;
  readonly settings: AdminSettings;
  /**
   * The admin uses its own connections, because a broker may hold its requests and responds to each connection in
   * order.
   */
  readonly connectionName: ConnectionName;
  /** Aborted when the admin closes. */
  readonly closing: AbortSignal;
}

/** One admin call: sends requests within its deadline. */
export class AdminCall {
  readonly scope: AdminScope;
  readonly deadlineMs: number;
  readonly #signal: AbortSignal | undefined;
  readonly #via: Target | undefined;

  /** Throws CLOSED if the admin is closed, ABORTED if the signal is aborted, and MISUSE for an invalid timeout. */
  constructor(
    scope: AdminScope,
    private readonly options: CallOptions = {},
  ) {
    this.scope = scope;
    this.#signal = options.signal;
    const timeoutMs = options.timeoutMs ?? scope.settings.timeoutMs;
    requireInteger(timeoutMs, 'timeoutMs', 1, 2 ** 31 - 1);
    const { viaNodeId } = options;
    if (viaNodeId !== undefined) requireInteger(viaNodeId, 'viaNodeId', 0, 2 ** 31 - 1);
    this.#via = viaNodeId === undefined ? undefined : { kind: 'node', nodeId: viaNodeId };
    this.deadlineMs = this.nowMs() + timeoutMs;
    this.#throwIfEnded();
  }

  nowMs(): number {
    return this.scope.cluster.ports.clock.monotonicMs();
  }

  /** The timeout of the next request, in whole milliseconds and at least 1. */
  get requestTimeoutMs(): number {
    return Math.max(1, Math.min(this.scope.settings.requestTimeoutMs, Math.ceil(this.deadlineMs - this.nowMs())));
  }

  /**
   * Sends one request. Rejects like `Cluster.request`, with TIMED_OUT after the deadline, or CLOSED if the admin closed.
   */
  async request<A extends AnyApi>(
    target: Target,
    api: A,
    body: BodyOf<A>,
    options: Pick<RequestOptions, 'versionMin' | 'versionMax'> = {},
  ): Promise<BrokerResponse<A>> {
    this.#throwIfEnded();
    // This check ends a call that keeps sending requests, however fast the broker responds.
    if (this.nowMs() >= this.deadlineMs)
      throw new KafkaError('TIMED_OUT', 'the admin call exceeded its timeoutMs', { about: api.name });
    const { cluster, connectionName } = this.scope;
    const signal = this.#signal === undefined ? {} : { signal: this.#signal };
    try {
      return await cluster.request(this.#route(target), api, body, {
        ...options,
        ...signal,
        ...(this.options.sharesConnection !== true && { connectionName }),
        timeoutMs: this.requestTimeoutMs,
      });
    } catch (reason) {
      this.#throwIfEnded();
      throw asKafkaError(reason, api);
    }
  }

  /** Sleeps. Rejects with CLOSED or ABORTED as soon as the admin closes or the signal is aborted. */
  async sleep(delayMs: number): Promise<void> {
    this.#throwIfEnded();
    await sleep(this.scope.cluster, delayMs, this.scope.closing, this.#signal);
    this.#throwIfEnded();
  }

  #route(target: Target): Target {
    return target.kind === 'anyone' || target.kind === 'controller' ? (this.#via ?? target) : target;
  }

  #throwIfEnded(): void {
    if (this.scope.closing.aborted) throw new KafkaError('CLOSED', 'the admin is closed');
    if (this.#signal?.aborted) throw new KafkaError('ABORTED', "the caller's signal was aborted");
  }
}

/** An encoding error means either invalid arguments or a field that the broker's API version lacks. */
function asKafkaError(reason: unknown, { name }: AnyApi): KafkaError {
  if (!(reason instanceof ApiError)) return KafkaError.from(reason, 'PROTOCOL_VIOLATION', name);
  const code = reason.code === 'UNSUPPORTED_VERSION' ? 'UNSUPPORTED_BROKER' : 'MISUSE';
  return new KafkaError(code, reason.detail, { about: name, cause: reason });
}
