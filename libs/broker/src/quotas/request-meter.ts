import {
  AddPartitionsToTxn,
  ApiVersions,
  DedupeProduce,
  DescribeQuorum,
  Fetch,
  type FetchRequest,
  OpenCalls,
  Produce,
  PushControl,
  SaslAuthenticate,
  SaslHandshake,
  ShareFetch,
  WriteTxnMarkers,
} from '@trunkline/kafka-protocol';
import type { AnyHandler } from '../server/handler.js';
import type { RequestContext } from '../server/request-context.js';
import type { Meter } from '../server/router.js';
import type { AppliedQuota, AppliedQuotas, ClientQuotas } from './client-quotas.js';

/** Nodes send most of these too, on connections that must not be muted. The last two cannot report a delay. */
const UNMETERED: ReadonlySet<number> = new Set(
  [ApiVersions, SaslHandshake, SaslAuthenticate, DescribeQuorum, PushControl, OpenCalls].map(({ key }) => key),
);
const PRODUCES: ReadonlySet<number> = new Set([Produce, DedupeProduce].map(({ key }) => key));
const FETCHES: ReadonlySet<number> = new Set([Fetch, ShareFetch].map(({ key }) => key));
/** From this version on, AddPartitionsToTxn comes from a broker. */
const TXN_FROM_BROKERS_SINCE = 4;

/** Returns the meter of a request, or undefined if no quota applies to it. */
export function meterOf(
  quotas: ClientQuotas,
  handler: AnyHandler,
  request: unknown,
  context: RequestContext,
): Meter | undefined {
  const applied = quotas.of(context);
  return applied === undefined ? undefined : new RequestMeter(quotas, applied, handler, request, context);
}

class RequestMeter implements Meter {
  busyMs = 0;

  constructor(
    private readonly quotas: ClientQuotas,
    private readonly applied: AppliedQuotas,
    private readonly handler: AnyHandler,
    private readonly request: unknown,
    private readonly context: RequestContext,
  ) {}

  finish(requestBytes: number, responseBytes: number): number {
    if (this.#isExempt()) return 0;
    const { key } = this.handler.api;
    const { applied } = this;
    return Math.max(
      PRODUCES.has(key) ? this.#charge(applied.producer_byte_rate, requestBytes) : 0,
      FETCHES.has(key) ? this.#charge(applied.consumer_byte_rate, responseBytes) : 0,
      this.#charge(applied.request_percentage, this.busyMs),
    );
  }

  #charge(quota: AppliedQuota | undefined, amount: number): number {
    return quota === undefined ? 0 : this.quotas.count(quota, this.quotas.charge(quota, amount));
  }

  /** Traffic between nodes is exempt, unless the authorizer says that it does not come from one. */
  #isExempt(): boolean {
    if (UNMETERED.has(this.handler.api.key)) return true;
    return this.#isBetweenNodes() && this.context.access?.allows('ClusterAction', 'Cluster') !== false;
  }

  #isBetweenNodes(): boolean {
    const { api, between } = this.handler;
    if (api.key === Fetch.key) {
      const { replicaId, replicaState } = this.request as FetchRequest;
      return replicaId >= 0 || replicaState.replicaId >= 0;
    }
    if (api.key === AddPartitionsToTxn.key) return this.context.apiVersion >= TXN_FROM_BROKERS_SINCE;
    return between === 'nodes' || api.key === WriteTxnMarkers.key;
  }
}
