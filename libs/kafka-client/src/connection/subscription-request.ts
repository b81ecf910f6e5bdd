import type { AnyApi } from '@trunkline/kafka-protocol';
import type { BodyOf, PushListener, PushSubscription } from '../cluster/cluster.js';
import { Request } from './request.js';

/** A request that the broker runs repeatedly. It settles when the subscription ends. */
export class SubscriptionRequest<A extends AnyApi = AnyApi> extends Request<A> implements PushSubscription {
  /** When the latest response arrived, or else when the request was sent. */
  respondedMs = 0;
  /** The size of the responses for which no credit has been returned. */
  owedBytes = 0;
  creditedMs = 0;
  isStopping = false;
  /** Set once the request has been sent. */
  sendStop: (() => void) | undefined;

  /** `timeoutMs` limits the wait for each response. */
  constructor(
    api: A,
    body: BodyOf<A>,
    [versionMin, versionMax]: readonly [number, number],
    nowMs: number,
    readonly timeoutMs: number,
    readonly listener: PushListener<A>,
    failsOnConnectError = false,
  ) {
    super(api, body, versionMin, versionMax, nowMs + timeoutMs, true, failsOnConnectError, (error) =>
      listener.ended(error),
    );
  }

  stop(): void {
    if (this.isStopping || this.settled) return;
    this.isStopping = true;
    if (this.sendStop === undefined) queueMicrotask(() => this.written());
    else this.sendStop();
  }
}
