import { isCallBatch } from '@trunkline/call-router';
import type { Link, Network } from '@trunkline/kernel';
import {
  ApiVersions,
  type Decoded,
  Fetch,
  IDLE_FRAME_ID,
  OpenPush,
  PushControl,
  type ReceivedRequest,
  SUBSCRIPTION_END_BYTES,
  correlationIdOf,
  decodeIdleFrame,
  decodeRequestBody,
  decodeRequestHeader,
  decodeResponse,
  errorName,
} from '@trunkline/kafka-protocol';
import { ReceivedFrames } from '../../../libs/test-support/src/broker/received-frames.js';
import type { Simulator } from '../simulator.js';
import { CreditMonitor } from './credit-monitor.js';
import { Findings } from './findings.js';

const LEADER_CHANGES: readonly string[] = ['NOT_LEADER_OR_FOLLOWER', 'FENCED_LEADER_EPOCH'];
/** The positions of fields in a record batch. Its length counts the bytes after that field. */
const BATCH = { length: 8, lengthEnd: 12, lastOffsetDelta: 23 };

type PartitionData = Decoded<(typeof Fetch)['response']>['responses'][number]['partitions'][number];

interface Subscription {
  readonly request: ReceivedRequest;
  readonly credit: CreditMonitor;
  /** By topic and partition, the offset after the last batch that was pushed. */
  readonly nextOffsets: Map<string, number>;
  /** The number of responses that had records. */
  deliveries: number;
  hasFailed: boolean;
}

/**
 * Reads the frames on a client's connections. It records which situations of the push path a run has reached, and
 * checks the rules that the client would hide by skipping records or by subscribing again.
 */
export function monitorPush(network: Network, sim: Simulator, host: string): Network {
  const connections = new Set<MonitoredConnection>();
  return {
    listen: (address, accept) => network.listen(address, accept),
    connect: async (address, timeoutMs) => {
      const link = await network.connect(address, timeoutMs);
      new MonitoredConnection(new Findings(sim, host), connections).watch(link);
      return link;
    },
  };
}

class MonitoredConnection {
  readonly #subscriptions = new Map<number, Subscription>();
  /** The ApiVersions request, until its response. */
  #handshake: ReceivedRequest | undefined;
  #brokerHasPush = false;
  #windowBytes = 0;
  #hasFetched = false;

  constructor(
    private readonly findings: Findings,
    /** The open connections of the same client. */
    private readonly connections: Set<MonitoredConnection>,
  ) {}

  watch(link: Link): void {
    const [open, write] = [link.open.bind(link), link.write.bind(link)];
    const [sent, received] = [new ReceivedFrames(), new ReceivedFrames()];
    this.connections.add(this);
    link.write = (chunks): void => {
      const frames = [...sent.take(Buffer.concat(chunks))].filter((frame) => !isCallBatch(frame));
      const requests = frames.map((frame) => decodeRequestHeader(frame));
      for (const request of requests) this.#onRequest(request);
      if (requests.length > 1) this.#onSharedWrite(requests);
      write(chunks);
    };
    link.open = (events): void =>
      open({
        data: (bytes) => {
          for (const frame of received.take(bytes)) if (!isCallBatch(frame)) this.#onResponse(frame);
          events.data(bytes);
        },
        drained: () => events.drained(),
        closed: (reason) => {
          this.connections.delete(this);
          if (this.#isStreaming) this.findings.record('connection lost mid-stream');
          events.closed(reason);
        },
      });
  }

  get #isStreaming(): boolean {
    return [...this.#subscriptions.values()].some(({ deliveries }) => deliveries > 0);
  }

  #onSharedWrite(requests: readonly ReceivedRequest[]): void {
    const apis = new Set(requests.map(({ api }) => api.key));
    const hasControl = apis.delete(PushControl.key);
    if (hasControl && apis.size > 0) this.findings.record('credit sent with another request');
  }

  #onControl({ stop, subscriptionId, creditBytes }: Decoded<(typeof PushControl)['request']>): void {
    const subscription = this.#subscriptions.get(subscriptionId);
    subscription?.credit.returned(creditBytes);
    if (!stop || subscription === undefined) return;
    if (subscription.deliveries > 0) this.findings.record('subscription stopped mid-stream');
  }

  #onRequest(request: ReceivedRequest): void {
    const { api, apiVersion, correlationId, body } = request;
    if (api.key === ApiVersions.key) this.#handshake = request;
    else if (api.key === OpenPush.key) this.#windowBytes = decodeRequestBody(OpenPush, apiVersion, body).windowBytes;
    else if (api.key === PushControl.key) this.#onControl(decodeRequestBody(PushControl, apiVersion, body));
    else if (correlationId < 0) {
      if (!this.#brokerHasPush) this.findings.violate('subscribed on a broker without the push path');
      const credit = new CreditMonitor(this.#windowBytes, this.findings);
      this.#subscriptions.set(correlationId, {
        request,
        credit,
        nextOffsets: new Map(),
        deliveries: 0,
        hasFailed: false,
      });
    } else if (api.key === Fetch.key && !this.#brokerHasPush && !this.#hasFetched) {
      this.#hasFetched = [...this.connections].some((other) => other.#isStreaming);
      if (this.#hasFetched) this.findings.record('pushed by one broker and fetching from another');
    }
  }

  #onResponse(frame: Uint8Array): void {
    const id = correlationIdOf(frame);
    if (id === this.#handshake?.correlationId) {
      const { apiKeys } = decodeResponse(ApiVersions, this.#handshake.apiVersion, frame).body;
      this.#brokerHasPush = apiKeys.some(({ apiKey }) => apiKey === OpenPush.key);
      this.#handshake = undefined;
    }
    if (id >= 0) return;
    if (id === IDLE_FRAME_ID) {
      if (decodeIdleFrame(frame)?.every((idle) => this.#subscriptions.has(idle)) !== true)
        this.findings.violate('received an idle frame for a subscription that does not exist');
      return;
    }
    const subscription = this.#subscriptions.get(id);
    if (subscription === undefined)
      this.findings.violate(`received a frame of subscription ${id}, which does not exist`);
    else if (frame.byteLength === SUBSCRIPTION_END_BYTES) this.#subscriptions.delete(id);
    else {
      subscription.credit.pushed(frame);
      if (subscription.request.api.key === Fetch.key) this.#onPushedFetch(subscription, frame);
    }
  }

  #onPushedFetch(subscription: Subscription, frame: Uint8Array): void {
    if (subscription.hasFailed)
      this.findings.violate('received a response of a subscription that had reported an error');
    const { responses } = decodeResponse(Fetch, subscription.request.apiVersion, frame).body;
    let hasRecords = false;
    for (const { topic, topicId, partitions } of responses) {
      for (const partition of partitions) {
        hasRecords ||= (partition.records?.byteLength ?? 0) > 0;
        this.#onPartition(subscription, `${topic || topicId}/${partition.partitionIndex}`, partition);
      }
    }
    if (hasRecords && ++subscription.deliveries === 2) this.findings.record('records pushed without a new fetch');
  }

  #onPartition(subscription: Subscription, name: string, { errorCode, records, highWatermark }: PartitionData): void {
    subscription.hasFailed ||= errorCode !== 0;
    if (subscription.nextOffsets.has(name) && LEADER_CHANGES.includes(errorName(errorCode))) {
      this.findings.record('leader change mid-stream');
      if (subscription.credit.hasWaited) this.findings.record('leader change after exhausted credit');
    }
    for (const lastOffset of lastOffsetsOf(records ?? new Uint8Array(0))) {
      if (lastOffset < (subscription.nextOffsets.get(name) ?? 0))
        this.findings.violate(`was pushed offset ${lastOffset} of ${name} twice in one subscription`);
      subscription.nextOffsets.set(name, lastOffset + 1);
    }
    if (errorCode !== 0) return;
    if ((subscription.nextOffsets.get(name) ?? 0) > highWatermark)
      this.findings.violate(`was pushed records of ${name} above the high watermark`);
  }
}

/** The last offset of each complete batch. */
function* lastOffsetsOf(records: Uint8Array): Generator<number> {
  const view = new DataView(records.buffer, records.byteOffset, records.byteLength);
  for (let at = 0; at + BATCH.lengthEnd <= view.byteLength;) {
    const end = at + BATCH.lengthEnd + view.getInt32(at + BATCH.length);
    if (end > view.byteLength) return;
    yield Number(view.getBigInt64(at)) + view.getInt32(at + BATCH.lastOffsetDelta);
    at = end;
  }
}
