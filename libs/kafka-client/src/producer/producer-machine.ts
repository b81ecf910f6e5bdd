import type { Random } from '@trunkline/kernel';
import type { BatchOptions } from '@trunkline/kafka-records';
import type { ClusterImage, TopicImage } from '../cluster/cluster.js';
import { KafkaError } from '../error.js';
import type { TopicPartition } from '../topic-partition.js';
import { type BatchResponse, decide } from './produce-response.js';
import { jitteredRetryMs } from '../backoff.js';
import type { Latch, ProducerBatch } from './batch.js';
import { ProduceSender } from './produce-sender.js';
import type { ProducerEffect, ProduceRequest } from './effects.js';
import { EPOCH_MAX, NO_IDENTITY, type PartitionWriter, type ProducerIdentity } from './partition-writer.js';
import { IncompleteBatches, hold, release } from './incomplete-batches.js';
import type { ProducerSettings } from './producer-options.js';
import { RecordAccumulator } from './record-accumulator.js';
import { ReadyWriters } from './ready-writers.js';
import type { EncodedRecord } from './topic-writers.js';
import { rejectsSequence } from './error-action.js';

/**
 * The producer's state machine. It decides which batch a record joins, when and where a batch is sent, and how a
 * response is handled. It is pure: it has no promises, timers or ports, and time is an argument in monotonic
 * milliseconds.
 *
 * The caller drains `effects` after each input, and calls `pump` at `wakeAtMs` if nothing else happens.
 */
export class ProducerMachine {
  readonly effects: ProducerEffect[] = [];
  wakeAtMs = Infinity;
  identity: ProducerIdentity | undefined;
  readonly #pending = new IncompleteBatches(this.effects);
  readonly #sender: ProduceSender;
  readonly #accumulator: RecordAccumulator;
  readonly #ready = new ReadyWriters();
  readonly #isTransactional: boolean;
  #isRequestingId = false;
  #requestIdAtMs = 0;
  #skipsLinger = false;
  #lastError: KafkaError | undefined;

  constructor(
    readonly settings: ProducerSettings,
    batchOptions: BatchOptions,
    private readonly random: Random,
    /** Whether records without a key should avoid this leader. */
    isCutOff: (nodeId: number) => boolean = () => false,
  ) {
    this.#isTransactional = settings.transactionalId !== undefined;
    if (!settings.idempotent) this.identity = NO_IDENTITY;
    this.#accumulator = new RecordAccumulator(
      settings,
      batchOptions,
      random,
      this.effects,
      this.#pending,
      this.#ready,
      isCutOff,
    );
    this.#sender = new ProduceSender(settings, this.effects, this.#accumulator);
  }

  /** The estimated size of all incomplete records. */
  get bufferedBytes(): number {
    return this.#pending.bufferedBytes;
  }

  /** Whether every record is complete. */
  get isEmpty(): boolean {
    return this.#pending.isEmpty && this.#accumulator.parkedCount === 0;
  }

  get requestCount(): number {
    return this.#sender.requestCount;
  }

  /** Whether any partition has a sequence gap, so that a transactional producer needs a new epoch. */
  get needsNewEpoch(): boolean {
    for (const writer of this.#accumulator.writers()) if (writer.needsNewEpoch) return true;
    return false;
  }

  /** Adds a record to send. */
  add(nowMs: number, record: EncodedRecord): void {
    this.#accumulator.add(nowMs, record);
  }

  /** Applies new metadata. */
  applyMetadata(nowMs: number, image: ClusterImage): void {
    this.#accumulator.applyMetadata(nowMs, image);
  }

  /** Records that a topic lookup has finished, whatever its result. */
  lookedUp(nowMs: number, topic: string, error?: KafkaError): void {
    this.#accumulator.lookedUp(nowMs, topic, error);
  }

  /** Returns undefined if nothing has been sent to the partition. */
  writerOf(topic: string, partition: number): PartitionWriter | undefined {
    return this.#accumulator.writerOf(topic, partition);
  }

  imageOf(topic: string): TopicImage | undefined {
    return this.#accumulator.imageOf(topic);
  }

  setProducerId(identity: ProducerIdentity): void {
    this.identity = identity;
    this.#isRequestingId = false;
    for (const writer of this.#accumulator.writers()) if (!writer.isEmpty) this.#ready.add(writer);
  }

  /** Handles a failed InitProducerId. Pending records fail unless the error is retriable. */
  producerIdFailed(nowMs: number, error: KafkaError): void {
    this.#isRequestingId = false;
    this.#requestIdAtMs = nowMs + this.settings.retryBackoffMaxMs;
    this.#lastError = error;
    if (!error.retriable) this.failAll(() => error);
  }

  /** Gives every partition of a transactional producer a new identity, from sequence 0. Nothing may be in flight. */
  begin(identity: ProducerIdentity): void {
    this.identity = identity;
    for (const writer of this.#accumulator.writers()) writer.begin(identity, true);
  }

  /** Starts a transaction: every partition counts as added if that is implicit (KIP-890), and none does otherwise. */
  setImplicitAdd(isImplicit: boolean): void {
    this.#accumulator.setImplicitAdd(isImplicit);
  }

  partitionAdded(topic: string, partition: number): void {
    const writer = this.writerOf(topic, partition);
    if (writer === undefined) return;
    writer.isInTransaction = true;
    this.#ready.add(writer);
  }

  /** Sends lingering batches, and calls back once every currently incomplete record is complete, or those of one partition. */
  flush(ended: () => void, only?: TopicPartition): void {
    const latch: Latch = { remaining: 1, ended };
    for (const { batch, writer } of this.#pending.all()) {
      if (only !== undefined && (writer.topic !== only.topic || writer.partition !== only.partition)) continue;
      batch.isUrgent = true;
      hold(batch, latch);
    }
    this.#accumulator.awaitParked(latch);
    release([latch]);
  }

  /** Disables lingering from now on. */
  skipLinger(): void {
    this.#skipsLinger = true;
  }

  /** Fails every incomplete record. Responses that arrive later only update the sequence state. */
  failAll(errorOf: (batch: ProducerBatch | undefined) => KafkaError): void {
    for (const { batch, writer } of this.#pending.all()) {
      if (batch.node !== undefined) this.#pending.fail(writer, batch, errorOf(batch));
    }
    this.#accumulator.failParked(() => errorOf(undefined));
  }

  /** Like `failAll`, but only for records that are not in flight. */
  failWaiting(errorOf: (batch: ProducerBatch | undefined) => KafkaError): void {
    for (const { batch, writer } of this.#pending.all()) {
      if (batch.node !== undefined && !batch.isInFlight && batch.parts === undefined)
        this.#pending.fail(writer, batch, errorOf(batch));
    }
    this.#accumulator.failParked(() => errorOf(undefined));
  }

  /** Sends what can be sent and fails what has expired. */
  pump(nowMs: number): void {
    this.wakeAtMs = Infinity;
    this.#expire(nowMs);
    this.#wakeAt(this.#accumulator.checkParked(nowMs));
    if (this.#ready.all.length === 0) return;
    if (this.identity === undefined) return this.#requestProducerId(nowMs);
    for (const writer of this.#ready.all) this.#adopt(writer);
    if (this.identity === undefined) return this.#requestProducerId(nowMs);
    this.#sender.sendReady(this.#ready, nowMs, this.#skipsLinger);
    this.#wakeAt(this.#sender.wakeAtMs);
  }

  /** Handles a Produce response: one result per batch, in order, with undefined where the broker omitted it. */
  onResponse(nowMs: number, request: ProduceRequest, responses: readonly (BatchResponse | undefined)[]): void {
    this.#sender.onRequestFinished(request);
    for (let at = 0; at < request.batches.length; at++) {
      const { writer, batch, bytes } = request.batches[at]!;
      writer.markAttemptEnded(batch);
      const response = responses[at];
      if (response !== undefined) this.#onBatchResponse(nowMs, writer, batch, response, bytes.byteLength);
      else {
        const detail = "the broker's response does not include this partition";
        this.#retry(nowMs, writer, batch, new KafkaError('PROTOCOL_VIOLATION', detail, { about: writer.about }), true);
      }
      if (!writer.isEmpty) this.#ready.add(writer);
    }
  }

  /** Completes an acks=0 request, which has no response, once it has been written. */
  onWritten(request: ProduceRequest): void {
    this.#sender.onRequestFinished(request);
    for (const { writer, batch } of request.batches) {
      writer.markAttemptEnded(batch);
      writer.written(batch, -1);
      this.#pending.written(writer, batch, undefined);
      if (!writer.isEmpty) this.#ready.add(writer);
    }
  }

  /** Handles a request that got no response. */
  failed(nowMs: number, request: ProduceRequest, error: KafkaError): void {
    this.#sender.onRequestFinished(request);
    const mayHaveArrived = !error.is('UNREACHABLE', 'OVERLOADED');
    for (const { writer, batch } of request.batches) {
      writer.markAttemptEnded(batch);
      if (error.retriable) this.#retry(nowMs, writer, batch, error, mayHaveArrived);
      else {
        batch.isUncertain ||= mayHaveArrived;
        this.#pending.fail(writer, batch, error);
      }
      this.effects.push({ kind: 'invalidateLeader', topic: writer.topic, partition: writer.partition });
      if (!writer.isEmpty) this.#ready.add(writer);
    }
  }

  #onBatchResponse(
    nowMs: number,
    writer: PartitionWriter,
    batch: ProducerBatch,
    response: BatchResponse,
    sizeBytes: number,
  ): void {
    const { action, error, isUncertain, staleLeader } = decide(response, writer, batch, sizeBytes, this.settings);
    if (action === 'written') {
      writer.written(batch, response.baseOffset < 0 ? -1 : response.baseOffset + batch.recordCount);
      this.#pending.written(writer, batch, response);
      return;
    }
    const { topic, partition } = writer;
    if (response.leader !== undefined) {
      this.effects.push({ kind: 'leaderHint', topic, partition, leader: response.leader, node: response.leader.node });
    }
    // A deposed leader that is cut off from the controller keeps rejecting the batch, and may name itself as the leader.
    const isPersistent = action === 'retry' && writer.failures > 0 && !rejectsSequence(response.code);
    const hasHint = (response.leader?.epoch ?? -1) > batch.leaderEpoch;
    if (!hasHint && (staleLeader || isPersistent)) this.effects.push({ kind: 'invalidateLeader', topic, partition });
    batch.isUncertain ||= isUncertain;
    if (action === 'fail') return this.#pending.fail(writer, batch, error!, response.recordErrors);
    if (action === 'split' && !batch.isAbandoned) return this.#split(writer, batch, error!);
    const isGap = writer.needsNewEpoch && writer.sent[0] === batch && rejectsSequence(response.code);
    if (action === 'bumpEpoch' || action === 'restart') writer.needsNewEpoch = true;
    if (action === 'restart') writer.mayRestart = true;
    this.#retry(nowMs, writer, batch, error!, isUncertain);
    if (isGap || action === 'bumpEpoch' || action === 'restart') writer.resolve();
  }

  #split(writer: PartitionWriter, batch: ProducerBatch, { code }: KafkaError): void {
    const parts = batch.split();
    writer.replace(batch, parts);
    if (code.endsWith('TOO_LARGE')) writer.maxBatchBytes = Math.max(parts[0].sizeBytes, parts[1].sizeBytes);
    this.#pending.split(writer, batch, parts);
  }

  #retry(nowMs: number, writer: PartitionWriter, batch: ProducerBatch, error: KafkaError, isUncertain: boolean): void {
    batch.isUncertain ||= isUncertain;
    batch.lastError = error;
    // A sequence gap is only the consequence of an earlier failure.
    if (!error.is('OUT_OF_ORDER_SEQUENCE_NUMBER')) writer.lastFailure = { error, atMs: nowMs };
    if (batch.isAbandoned) return writer.dropped(batch);
    // Batches that were in flight together fail together, which must not multiply the backoff.
    writer.failures = Math.max(writer.failures, batch.attempts);
    writer.failedEpoch = this.imageOf(writer.topic)?.partitions[writer.partition]?.leaderEpoch ?? -1;
    writer.notBeforeMs = nowMs + jitteredRetryMs(this.settings, writer.failures, this.random);
  }

  /** Updates a partition's identity if it has none, an outdated one, or one that needs an epoch bump. */
  #adopt(writer: PartitionWriter): void {
    if (!this.settings.idempotent || writer.inFlight > 0) return;
    const { identity } = this;
    if (identity === undefined) return;
    if (writer.isUnresolved) return;
    if (writer.needsNewEpoch) this.#bumpEpoch(writer);
    else if (writer.identity.producerId !== identity.producerId && writer.sent.length === 0) {
      writer.begin(identity, this.#isTransactional);
    }
  }

  #bumpEpoch(writer: PartitionWriter): void {
    const { producerId, producerEpoch } = writer.identity;
    if (this.#isTransactional) {
      // Only the coordinator can bump a transactional epoch, when the transaction ends.
      if (writer.mayRestart) writer.begin(writer.identity, true);
    } else if (this.identity!.producerId !== producerId) writer.begin(this.identity!);
    else if (producerEpoch < EPOCH_MAX) writer.begin({ producerId, producerEpoch: producerEpoch + 1 });
    else this.identity = undefined; // The epochs are exhausted, so `pump` requests a new ID.
  }

  #requestProducerId(nowMs: number): void {
    if (this.#isRequestingId || this.#isTransactional) return;
    if (nowMs < this.#requestIdAtMs) return this.#wakeAt(this.#requestIdAtMs);
    this.#isRequestingId = true;
    this.effects.push({ kind: 'initProducerId' });
  }

  #expire(nowMs: number): void {
    for (let oldest = this.#pending.oldest; oldest !== undefined; oldest = this.#pending.oldest) {
      const { batch, writer } = oldest;
      if (batch.deadlineMs > nowMs) return this.#wakeAt(batch.deadlineMs);
      this.#pending.fail(writer, batch, this.#timeoutError(writer.about, this.#causeOfDelay(writer, batch)));
    }
  }

  #causeOfDelay({ lastFailure }: PartitionWriter, batch: ProducerBatch): KafkaError | undefined {
    if (lastFailure !== undefined && lastFailure.atMs >= batch.createdMs) return lastFailure.error;
    return batch.lastError ?? this.#lastError;
  }

  #timeoutError(about: string, cause: KafkaError | undefined): KafkaError {
    const why = cause === undefined ? '' : `; last error: ${cause.message}`;
    const detail = `the record was not acknowledged within ${this.settings.deliveryTimeoutMs} ms and may or may not have been written${why}`;
    return new KafkaError('TIMED_OUT', detail, {
      about,
      cause,
      advice: 'raise deliveryTimeoutMs, or check the brokers',
    });
  }

  #wakeAt(atMs: number): void {
    if (atMs < this.wakeAtMs) this.wakeAtMs = atMs;
  }
}
