import { Deque, soon } from '@trunkline/kernel';
import {
  type DecodedJobResult,
  type EncodableJobCall,
  JOB_EXCHANGE_LIMITS,
  JobExchange,
  type JobOperationName,
} from '@trunkline/kafka-protocol';
import type { BrokerResponse, Cluster } from '../cluster/cluster.js';
import { KafkaError } from '../error.js';
import { type TopicPartition, nameOfPartition } from '../topic-partition.js';

/** The approximate size of one request, and so the most that a call with several items should hold. */
export const REQUEST_BYTES = 4 * 1024 * 1024;
const REQUESTS_IN_FLIGHT_MAX = 8;
const ID_LIMIT = 2 ** 31;

export type JobOperation = Pick<EncodableJobCall, JobOperationName>;

/** A call of JobExchange. Its callbacks are never called synchronously inside `start`. */
export interface JobCall extends TopicPartition {
  readonly operation: JobOperation;
  /** Default: negligible. */
  readonly sizeBytes?: number | undefined;
  /** `sentMs` is when the request was sent whose response had the result. */
  onResult(result: DecodedJobResult, sentMs: number): void;
  /** Ends the call. It may have taken effect. */
  onError(error: KafkaError): void;
}

export interface StartedJobCall {
  /** Asks the broker to stop waiting. The call still gets its result. */
  cancel(): void;
  /** Like `cancel`, but no callback follows. */
  abandon(): void;
}

export interface JobSessionTimes {
  /** How long the broker may hold a request that has no result. */
  readonly maxWaitMs: number;
  /** After this time without a response, the broker counts as unreachable. */
  readonly timeoutMs: number;
}

/**
 * The calls that one broker runs for this client, on one connection. Their results arrive in any order, in the response
 * to any request, so a request is in flight while a call is. The first failed request ends the session and its calls.
 */
export class JobSession {
  readonly #calls = new Map<number, JobCall>();
  /** The ids of calls to start, and the negated ids of calls to cancel. */
  readonly #unsent = new Deque<number>();
  #lastId = 0;
  #sequence = 0;
  #inFlight = 0;
  #sentMs = Infinity;
  #isScheduled = false;
  #isEnded = false;

  constructor(
    private readonly cluster: Cluster,
    private readonly nodeId: number,
    private readonly times: JobSessionTimes,
  ) {}

  get isEnded(): boolean {
    return this.#isEnded;
  }

  start(call: JobCall): StartedJobCall {
    do this.#lastId = (this.#lastId % (ID_LIMIT - 1)) + 1;
    while (this.#calls.has(this.#lastId));
    const id = this.#lastId;
    this.#calls.set(id, call);
    this.#enqueue(id);
    if (this.#isUrgent(call.operation)) soon(this.#flush);
    return {
      cancel: () => {
        if (this.#calls.has(id)) this.#enqueue(-id);
      },
      abandon: () => this.#abandon(id),
    };
  }

  /** Fails the calls on partitions that the metadata no longer shows this broker as the leader of. */
  checkLeaders(): void {
    const { topics } = this.cluster.image;
    for (const [id, call] of this.#calls) {
      if (topics.get(call.topic)?.partitions[call.partition]?.leader === this.nodeId) continue;
      this.#abandon(id);
      const detail = `broker ${this.nodeId} no longer leads the partition`;
      call.onError(new KafkaError('NOT_LEADER_OR_FOLLOWER', detail, { about: nameOfPartition(call) }));
    }
  }

  end(error: KafkaError): void {
    this.#isEnded = true;
    for (const [id, call] of this.#calls) {
      this.#calls.delete(id);
      call.onError(error);
    }
  }

  /** A handler may block the event loop before the end of the tick, and a lease may not outlast a second block. */
  #isUrgent({ renew, settle }: JobOperation): boolean {
    if (renew !== undefined) return true;
    return settle !== undefined && this.cluster.ports.clock.monotonicMs() - this.#sentMs > this.times.maxWaitMs;
  }

  #abandon(id: number): void {
    if (this.#calls.delete(id)) this.#enqueue(-id);
  }

  #enqueue(item: number): void {
    this.#unsent.push(item);
    this.#schedule();
  }

  /** The calls of one tick share a request, which then also collects the next results. */
  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    (this.cluster.ports.defer ?? soon)(this.#flush);
  }

  readonly #flush = (): void => {
    this.#isScheduled = false;
    if (this.#isEnded) return;
    while (this.#unsent.length > 0 && this.#inFlight < REQUESTS_IN_FLIGHT_MAX) this.#send();
    if (this.#inFlight === 0 && this.#calls.size > 0) this.#send();
  };

  #send(): void {
    const calls: EncodableJobCall[] = [];
    const cancels: number[] = [];
    let sizeBytes = 0;
    while (sizeBytes < REQUEST_BYTES && calls.length + cancels.length < JOB_EXCHANGE_LIMITS.callsMax) {
      const callId = this.#unsent.shift();
      if (callId === undefined) break;
      if (callId < 0) cancels.push(-callId);
      const call = this.#calls.get(callId);
      if (call === undefined) continue;
      calls.push({ callId, topic: call.topic, partition: call.partition, ...call.operation });
      sizeBytes += call.sizeBytes ?? 0;
    }
    const { maxWaitMs, timeoutMs } = this.times;
    const request = { sequence: this.#sequence, maxWaitMs, calls, cancels };
    const sentMs = (this.#sentMs = this.cluster.ports.clock.monotonicMs());
    this.#sequence = (this.#sequence % (ID_LIMIT - 1)) + 1;
    this.#inFlight += 1;
    this.cluster.send(this.nodeId, JobExchange, request, { connectionName: 'jobs', timeoutMs }, (error, response) => {
      this.#inFlight -= 1;
      if (response === undefined) this.end(KafkaError.from(error, 'DISCONNECTED'));
      else this.#onResponse(response, sentMs);
    });
  }

  #onResponse({ body }: BrokerResponse<typeof JobExchange>, sentMs: number): void {
    if (body.errorCode !== 0) {
      return this.end(KafkaError.ofCode(body.errorCode, `broker ${this.nodeId}`, body.errorMessage)!);
    }
    for (const result of body.results) {
      const call = this.#calls.get(result.callId);
      if (call === undefined) continue;
      if (!result.isPartial) this.#calls.delete(result.callId);
      if (result.errorCode === 0) call.onResult(result, sentMs);
      else call.onError(KafkaError.ofCode(result.errorCode, nameOfPartition(call), result.errorMessage)!);
    }
    if (this.#unsent.length > 0 || (this.#inFlight === 0 && this.#calls.size > 0)) this.#schedule();
  }
}
