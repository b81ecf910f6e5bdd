import {
  type SharePartitionKey,
  type ShareStateOperation,
  type ShareStateView,
  coordinatorKeyOf,
} from '@trunkline/broker-coordinator';
import {
  ApiError,
  type BackoffPolicy,
  type Clock,
  ExponentialBackoff,
  type NodeId,
  sleep,
  soon,
} from '@trunkline/kernel';
import { errorName } from '@trunkline/kafka-protocol';
import type { Peers } from '../peers/peers.js';
import { byTopicId } from './by-topic.js';
import { STATE_RPCS, type WireState, stateOf } from './state-rpcs.js';

export const STATE_BACKOFF: BackoffPolicy = { initialMs: 20, maxMs: 500 };

const TRANSIENT: ReadonlySet<string> = new Set([
  'COORDINATOR_NOT_AVAILABLE',
  'COORDINATOR_LOAD_IN_PROGRESS',
  'NOT_COORDINATOR',
  'NETWORK_EXCEPTION',
  'REQUEST_TIMED_OUT',
  'THROTTLING_QUOTA_EXCEEDED',
  'OFFSET_NOT_AVAILABLE',
  // The coordinator's metadata may be behind the caller's.
  'UNKNOWN_TOPIC_OR_PARTITION',
]);

/** Whether an operation on the state may succeed if it is repeated. Every operation is safe to repeat. */
export function isTransient({ code }: ApiError): boolean {
  return TRANSIENT.has(code);
}

/** The share coordinator of this node, as the client uses it. */
export interface LocalShareCoordinator {
  /** The node that coordinates a key, or undefined if the state topic does not exist. */
  coordinatorOf(coordinatorKey: string): NodeId | undefined;
  createTopic(): Promise<unknown>;
  submit(key: SharePartitionKey, operation: ShareStateOperation): Promise<ShareStateView>;
}

export interface ShareStateClientOptions {
  readonly nodeId: NodeId;
  readonly clock: Clock;
  readonly peers: Peers;
  readonly local: LocalShareCoordinator;
  /** share.coordinator.write.timeout.ms */
  readonly timeoutMs: number;
}

interface Call {
  readonly key: SharePartitionKey;
  readonly operation: ShareStateOperation;
  readonly resolve: (state: ShareStateView) => void;
  readonly reject: (reason: unknown) => void;
}

interface WireResult extends WireState {
  readonly partition: number;
  readonly errorCode: number;
  readonly errorMessage: string | null;
}

/** Keeps a request within the limits that its receiver has for any client. */
const CALLS_PER_REQUEST_MAX = 500;

/**
 * Sends operations to the share coordinator of their key: by a call if that is this node, and otherwise with Kafka's
 * state RPCs. Operations of one tick that have the same node, kind and group share a request.
 */
export class ShareStateClient {
  readonly #batches = new Map<string, Map<string, Call>>();
  readonly #closed = new AbortController();

  constructor(private readonly options: ShareStateClientOptions) {}

  /** Makes one attempt. Rejects with an ApiError; see {@link isTransient}. */
  async send(key: SharePartitionKey, operation: ShareStateOperation): Promise<ShareStateView> {
    const { local, nodeId } = this.options;
    const id = coordinatorKeyOf(key);
    let node = local.coordinatorOf(id);
    if (node === undefined) {
      await local.createTopic();
      node = local.coordinatorOf(id);
    }
    if (node === nodeId) return await local.submit(key, operation);
    if (node === undefined || node < 0) {
      throw new ApiError('COORDINATOR_NOT_AVAILABLE', 'the partition of __share_group_state has no leader');
    }
    return new Promise((resolve, reject) => this.#enqueue(node, { key, operation, resolve, reject }));
  }

  /** Repeats an operation after transient errors, for about the write timeout. */
  async sendWithRetries(key: SharePartitionKey, operation: ShareStateOperation): Promise<ShareStateView> {
    const { clock, timeoutMs } = this.options;
    const deadlineMs = clock.monotonicMs() + timeoutMs;
    const backoff = new ExponentialBackoff(STATE_BACKOFF);
    for (;;) {
      try {
        return await this.send(key, operation);
      } catch (reason) {
        if (!(reason instanceof ApiError) || !isTransient(reason)) throw reason;
        if (clock.monotonicMs() >= deadlineMs || this.#closed.signal.aborted) {
          throw new ApiError('COORDINATOR_NOT_AVAILABLE', `the share coordinator is unavailable: ${reason.message}`);
        }
        await sleep(clock, backoff.next());
      }
    }
  }

  /** Stops retries. */
  close(): void {
    this.#closed.abort();
  }

  #enqueue(node: NodeId, call: Call): void {
    const { groupId, topicId, partition } = call.key;
    const batchId = `${node} ${call.operation.kind} ${groupId}`;
    const callId = `${topicId}:${partition}`;
    const open = this.#batches.get(batchId);
    if (open !== undefined && !open.has(callId) && open.size < CALLS_PER_REQUEST_MAX) {
      open.set(callId, call);
      return;
    }
    const calls = new Map([[callId, call]]);
    this.#batches.set(batchId, calls);
    soon(() => {
      if (this.#batches.get(batchId) === calls) this.#batches.delete(batchId);
      this.#request(node, call, calls).catch((reason: unknown) => calls.forEach(({ reject }) => reject(reason)));
    });
  }

  async #request(node: NodeId, { key: { groupId }, operation }: Call, calls: Map<string, Call>): Promise<void> {
    const { peers, timeoutMs } = this.options;
    const topics = byTopicId(
      calls.values(),
      ({ key }) => key.topicId,
      (call) => ({ leaderEpoch: -1, ...call.operation, partition: call.key.partition }),
    );
    // The calls of a request have one kind, so each has the fields of that kind's API.
    const api = STATE_RPCS[operation.kind] as typeof STATE_RPCS.delete;
    const { results } = await peers.request(
      node,
      api,
      { groupId, topics },
      { connectionName: 'share-state', timeoutMs },
    );
    for (const { topicId, partitions } of results) {
      for (const result of partitions as readonly WireResult[]) {
        const call = calls.get(`${topicId}:${result.partition}`);
        calls.delete(`${topicId}:${result.partition}`);
        if (result.errorCode === 0) call?.resolve(stateOf(result));
        else call?.reject(new ApiError(errorName(result.errorCode), result.errorMessage ?? ''));
      }
    }
    if (calls.size > 0) throw new ApiError('COORDINATOR_NOT_AVAILABLE', `node ${node} omitted a partition`);
  }
}
