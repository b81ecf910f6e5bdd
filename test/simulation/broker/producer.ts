import { utf8 } from '@trunkline/kernel';
import { crc32c } from '@trunkline/platform';
import { InitProducerId, Produce, errorName } from '@trunkline/kafka-protocol';
import { buildBatch } from '@trunkline/kafka-records';
import type { PartitionLedger } from './ledger.js';
import { NoResponseError, SimClient, type SimNode } from './node.js';

/** The same limit as in Kafka's own clients. */
const IN_FLIGHT_MAX = 5;
/** Errors after which a producer sends the same batch again. */
const RETRIABLE: ReadonlySet<string> = new Set([
  'KAFKA_STORAGE_ERROR',
  'NOT_LEADER_OR_FOLLOWER',
  'REQUEST_TIMED_OUT',
  'UNKNOWN_TOPIC_OR_PARTITION',
  'COORDINATOR_NOT_AVAILABLE',
]);
/** The broker returns the second while it waits for the retry of a producer's first batch. */
const OUT_OF_ORDER: ReadonlySet<string> = new Set(['OUT_OF_ORDER_SEQUENCE_NUMBER', 'NOT_ENOUGH_REPLICAS']);

/** Progress that a client must make once faults have stopped. */
export interface Goal {
  readonly name: string;
  readonly isReached: () => boolean;
  readonly act: () => void;
}

interface Batch {
  readonly firstSequence: number;
  readonly count: number;
  readonly bytes: Uint8Array;
}

/** An idempotent producer for one partition. It sends unique values, and keeps its sequence numbers when it retries. */
export class SimProducer {
  readonly violations: string[] = [];
  /** The number of acknowledged batches. */
  acknowledgedCount = 0;
  readonly #client: SimClient;
  #producerId: bigint | undefined;
  #initialising = false;
  #next = 0;
  #unacknowledged: Batch[] = [];
  #inFlight = 0;
  #mustRetry = false;

  constructor(
    readonly name: string,
    readonly node: SimNode,
    readonly ledger: PartitionLedger,
    readonly acks: number,
  ) {
    this.#client = new SimClient(node);
  }

  /** A goal that is reached when `batches` more batches are acknowledged and none is pending. */
  goal(batches: number): Goal {
    const target = this.acknowledgedCount + batches;
    const isEnough = (): boolean => this.acknowledgedCount >= target;
    return {
      name: `${this.name} of ${this.ledger.name}`,
      isReached: () => isEnough() && this.#unacknowledged.length === 0,
      act: () => (isEnough() ? this.#retryIfNeeded() : this.act()),
    };
  }

  /** Requests a producer ID, retries failed batches or sends a new batch, without waiting for the response. */
  act(): void {
    if (!this.node.up || this.#initialising) return;
    if (this.#producerId === undefined) return void this.#initialise();
    if (this.#mustRetry) return this.retry();
    if (this.#unacknowledged.length === IN_FLIGHT_MAX) return;
    const batch = this.#batch();
    this.#unacknowledged.push(batch);
    void this.#send(batch);
  }

  /** Sends the unacknowledged batches again, unless a request is still in flight. */
  retry(): void {
    if (this.#inFlight > 0) return;
    this.#mustRetry = false;
    for (const batch of this.#unacknowledged) void this.#send(batch);
  }

  #retryIfNeeded(): void {
    if (this.#mustRetry) this.retry();
  }

  async #initialise(): Promise<void> {
    this.#initialising = true;
    try {
      const response = await this.#client.send(InitProducerId, 4, {
        transactionalId: null,
        transactionTimeoutMs: 60_000,
      });
      if (response.errorCode === 0) this.#producerId = response.producerId;
    } catch (reason) {
      if (!(reason instanceof NoResponseError)) throw reason;
    } finally {
      this.#initialising = false;
    }
  }

  #batch(): Batch {
    const { random, nowMs } = this.node.sim;
    const count = 1 + random.below(4);
    const firstSequence = this.#next;
    this.#next += count;
    this.ledger.sent(this.name, this.#next);
    const timestampMs = 1_700_000_000_000 + Math.floor(nowMs);
    const padding = '.'.repeat(random.chance(20) ? random.below(2000) : random.below(60));
    const records = Array.from({ length: count }, (_, at) => ({
      value: utf8(`${this.name}:${firstSequence + at}:${padding}`),
      timestampMs,
    }));
    const producer = { producerId: this.#producerId!, producerEpoch: 0, baseSequence: firstSequence };
    return { firstSequence, count, bytes: buildBatch(records, { crc32c, ...producer }) };
  }

  async #send(batch: Batch): Promise<void> {
    const { name: topic, index } = this.ledger;
    this.#inFlight += 1;
    try {
      const response = await this.#client.send(Produce, 9, {
        transactionalId: null,
        acks: this.acks,
        timeoutMs: 10_000,
        topicData: [{ name: topic, partitionData: [{ index, records: batch.bytes.slice() }] }],
      });
      const { errorCode, baseOffset } = response.responses[0]!.partitionResponses[0]!;
      this.#onResponse(batch, errorName(errorCode), Number(baseOffset));
    } catch (reason) {
      if (!(reason instanceof NoResponseError)) throw reason;
      this.#mustRetry = true;
    } finally {
      this.#inFlight -= 1;
    }
  }

  #onResponse(batch: Batch, error: string, baseOffset: number): void {
    this.node.sim.trace(`${this.name}:${batch.firstSequence} ${error} ${baseOffset}`);
    if (error === 'NONE') {
      this.acknowledgedCount += 1;
      this.ledger.acknowledged(this.name, batch.firstSequence, batch.count, baseOffset);
      this.#unacknowledged = this.#unacknowledged.filter((other) => other !== batch);
      return;
    }
    this.#mustRetry = true;
    // The batches after a failed one are rejected as out of order. The first unacknowledged batch must never be.
    const followsFailedBatch = this.#unacknowledged[0] !== batch && OUT_OF_ORDER.has(error);
    if (!followsFailedBatch && !RETRIABLE.has(error)) {
      this.violations.push(
        `${this.name}: the batch with first sequence ${batch.firstSequence} was rejected with ${error}`,
      );
    }
  }
}
