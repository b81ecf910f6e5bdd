import type { AnyApi, Decoded } from '@trunkline/kafka-protocol';
import type { BrokerResponse, ResponseCallback, BodyOf } from '../cluster/cluster.js';
import type { KafkaError } from '../error.js';

/** A request that is queued, in flight or settled. */
export class Request<A extends AnyApi = AnyApi> {
  version = -1;
  correlationId = -1;
  sentMs = 0;
  sentBytes = 0;
  settled = false;
  /** Whether the broker recognises a second copy of it. */
  isIdempotent = false;
  /** Whether its sender tries another broker if the response is overdue, and whether that has happened. */
  mayMove = false;
  hasMoved = false;
  #callback: ResponseCallback<A>;

  constructor(
    readonly api: A,
    readonly body: BodyOf<A>,
    readonly versionMin: number,
    readonly versionMax: number,
    /** On the monotonic clock. */
    readonly deadlineMs: number,
    /** False for Produce with acks=0, which has no response. */
    readonly expectsResponse: boolean,
    /** Whether the request fails as soon as one connection attempt fails. */
    readonly failsOnConnectError: boolean,
    callback: ResponseCallback<A>,
  ) {
    this.#callback = callback;
  }

  /** Only the first call of `fail`, `succeed` or `written` reaches the callback. */
  fail(error: KafkaError): void {
    if (this.settled) return;
    this.settled = true;
    this.#callback(error, undefined);
  }

  succeed(nodeId: number, body: Decoded<A['response']>): void {
    if (this.settled) return;
    this.settled = true;
    const response: BrokerResponse<A> = { version: this.version, nodeId, body };
    this.#callback(undefined, response);
  }

  /** Completes a request that expects no response, or a subscription that has ended. */
  written(): void {
    if (this.settled) return;
    this.settled = true;
    this.#callback(undefined, undefined);
  }
}
