import type { Random } from '@trunkline/kernel';
import type { BatchOptions } from '@trunkline/kafka-records';
import type { ClusterImage, TopicImage } from '../cluster/cluster.js';
import { KafkaError } from '../error.js';
import { jitteredRetryMs } from '../backoff.js';
import { type Latch, ProducerBatch } from './batch.js';
import type { ProducerEffect } from './effects.js';
import type { PartitionWriter } from './partition-writer.js';
import { type IncompleteBatches, hold, release } from './incomplete-batches.js';
import type { ProducerSettings } from './producer-options.js';
import type { ReadyWriters } from './ready-writers.js';
import { type EncodedRecord, type ParkedRecord, TopicWriters, copyRecord } from './topic-writers.js';

/**
 * A batch expires with its latest record, so that each gets its whole delivery timeout. It accepts records only for this
 * share of that timeout after lingering, which bounds the extra wait of its first one.
 */
const OPEN_SHARE = 1 / 30;

/** Appends records to batches, and holds records whose topic or partition is not known yet. */
export class RecordAccumulator {
  parkedCount = 0;
  #image: ClusterImage | undefined;
  #isAddImplicit = true;
  readonly #topics = new Map<string, TopicWriters>();

  constructor(
    private readonly settings: ProducerSettings,
    private readonly batchOptions: BatchOptions,
    private readonly random: Random,
    private readonly effects: ProducerEffect[],
    private readonly pending: IncompleteBatches,
    /** Receives each partition that has something to send. */
    private readonly ready: ReadyWriters,
    private readonly isCutOff: (nodeId: number) => boolean,
  ) {}

  imageOf(topic: string): TopicImage | undefined {
    return this.#topics.get(topic)?.image;
  }

  writerOf(topic: string, partition: number): PartitionWriter | undefined {
    return this.#topics.get(topic)?.writers[partition];
  }

  *writers(): Generator<PartitionWriter, void, void> {
    for (const { writers } of this.#topics.values()) {
      for (const writer of writers) if (writer !== undefined) yield writer;
    }
  }

  /** Called when a batch of this partition has been sent. */
  onSent(writer: PartitionWriter): void {
    this.#topics.get(writer.topic)!.unstick(writer.partition);
  }

  /** Starts a transaction: every partition counts as added if that is implicit (KIP-890), and none does otherwise. */
  setImplicitAdd(isImplicit: boolean): void {
    this.#isAddImplicit = isImplicit;
    for (const writer of this.writers()) writer.isInTransaction = isImplicit;
  }

  add(nowMs: number, record: EncodedRecord): void {
    this.pending.bufferedBytes += record.bytesMax;
    this.#append(nowMs, record, nowMs + this.settings.deliveryTimeoutMs, undefined);
  }

  applyMetadata(nowMs: number, image: ClusterImage): void {
    this.#image = image;
    for (const topic of this.#topics.values()) {
      const known = image.topics.get(topic.name);
      // Batches of a topic that is no longer known keep waiting, since it may be re-created before their deadline.
      if (known === undefined || known.partitions.length === 0 || known === topic.image) continue;
      topic.image = known;
      topic.lookUps = 0;
      for (const writer of topic.writers) if (writer !== undefined && !writer.isEmpty) this.ready.add(writer);
      this.#unpark(nowMs, topic);
    }
  }

  lookedUp(nowMs: number, name: string, error: KafkaError | undefined): void {
    const topic = this.#topics.get(name);
    if (topic === undefined) return;
    topic.isLookedUp = false;
    topic.lookUps += 1;
    topic.lookUpAtMs = nowMs + jitteredRetryMs(this.settings, topic.lookUps, this.random);
    topic.lastError = error;
    if (error === undefined || error.retriable) return;
    for (const parked of topic.parked.splice(0)) this.#fail(parked, error);
  }

  /** Schedules lookups for parked records and fails the expired ones. Returns when to call it again. */
  checkParked(nowMs: number): number {
    let wakeAtMs = Infinity;
    if (this.parkedCount === 0) return wakeAtMs;
    for (const topic of this.#topics.values()) {
      if (topic.parked.length === 0) continue;
      if (this.settings.waitsForMetadata === true) this.#extendInOutage(nowMs, topic);
      const late = topic.parked.filter(({ deadlineMs }) => deadlineMs <= nowMs);
      if (late.length > 0) {
        topic.parked = topic.parked.filter(({ deadlineMs }) => deadlineMs > nowMs);
        for (const parked of late) this.#fail(parked, this.#unknownTopicError(topic, parked.record.partition));
      }
      for (const { deadlineMs } of topic.parked) wakeAtMs = Math.min(wakeAtMs, deadlineMs);
      if (topic.isLookedUp || topic.parked.length === 0) continue;
      if (topic.lookUpAtMs > nowMs) wakeAtMs = Math.min(wakeAtMs, topic.lookUpAtMs);
      else {
        topic.isLookedUp = true;
        this.effects.push({ kind: 'lookUp', topic: topic.name });
      }
    }
    return wakeAtMs;
  }

  awaitParked(latch: Latch): void {
    for (const topic of this.#topics.values()) for (const parked of topic.parked) hold(parked, latch);
  }

  failParked(error: () => KafkaError): void {
    for (const topic of this.#topics.values()) {
      for (const parked of topic.parked.splice(0)) this.#fail(parked, error());
    }
  }

  #topic(name: string): TopicWriters {
    let topic = this.#topics.get(name);
    if (topic === undefined) {
      topic = new TopicWriters(name, this.settings.idempotent, this.random.below(2 ** 16), this.isCutOff);
      const known = this.#image?.topics.get(name);
      if (known !== undefined && known.partitions.length > 0) topic.image = known;
      this.#topics.set(name, topic);
    }
    return topic;
  }

  #append(nowMs: number, record: EncodedRecord, deadlineMs: number, latches: Latch[] | undefined): void {
    const topic = this.#topic(record.topic);
    const partition = topic.image === undefined ? -1 : topic.choose(record.partition, record.key);
    if (partition < 0) return this.#park(nowMs, topic, record, deadlineMs, latches);
    const writer = topic.writers[partition] ?? this.#newWriter(topic, partition);
    const { bytesMax } = record;
    const limit = Math.min(this.settings.maxBatchBytes, writer.maxBatchBytes);
    let batch = writer.waiting.at(-1);
    const openMs = this.settings.lingerMs + this.settings.deliveryTimeoutMs * OPEN_SHARE;
    if (batch?.isOpen !== true || batch.sizeBytes + bytesMax > limit || nowMs - batch.createdMs > openMs) {
      batch = new ProducerBatch(this.batchOptions, nowMs, deadlineMs);
      writer.waiting.push(batch);
      this.pending.begin(batch, writer);
      if (!writer.isInTransaction) this.#requestAdd(writer);
    }
    this.ready.add(writer);
    batch.add(record.key, record.value, record.headers, record.timestampMs, record.settled);
    batch.bufferBytes += bytesMax;
    batch.deadlineMs = Math.max(batch.deadlineMs, deadlineMs);
    if (latches === undefined) return;
    (batch.latches ??= []).push(...latches);
    batch.isUrgent = true;
  }

  #newWriter(topic: TopicWriters, partition: number): PartitionWriter {
    const writer = topic.writer(partition);
    writer.isInTransaction = this.#isAddImplicit;
    writer.isTransactional = this.settings.transactionalId !== undefined;
    return writer;
  }

  #requestAdd(writer: PartitionWriter): void {
    this.effects.push({ kind: 'addPartition', topic: writer.topic, partition: writer.partition });
  }

  #park(nowMs: number, topic: TopicWriters, record: EncodedRecord, deadlineMs: number, latches?: Latch[]): void {
    const knownByMs = Math.min(deadlineMs, nowMs + this.settings.unknownTopicTimeoutMs);
    topic.parked.push({ record: copyRecord(record), deadlineMs: knownByMs, deliverByMs: deadlineMs, latches });
    this.parkedCount += 1;
  }

  #extendInOutage(nowMs: number, topic: TopicWriters): void {
    if (topic.lookUps > 0 && topic.lastError === undefined) return;
    for (const parked of topic.parked) {
      if (parked.deadlineMs > nowMs) continue;
      parked.deadlineMs = Math.min(parked.deliverByMs, nowMs + this.settings.unknownTopicTimeoutMs);
    }
  }

  #unpark(nowMs: number, topic: TopicWriters): void {
    const waiting = topic.parked;
    topic.parked = [];
    for (const parked of waiting) {
      if (topic.choose(parked.record.partition, parked.record.key) < 0) {
        topic.parked.push(parked);
        continue;
      }
      this.parkedCount -= 1;
      this.#append(nowMs, parked.record, parked.deliverByMs, parked.latches);
    }
  }

  #fail({ record, latches }: ParkedRecord, error: KafkaError): void {
    this.parkedCount -= 1;
    this.pending.bufferedBytes -= record.bytesMax;
    this.effects.push({ kind: 'fail', record, error });
    if (latches !== undefined) release(latches);
  }

  #unknownTopicError(topic: TopicWriters, partition: number | undefined): KafkaError {
    const about = `topic ${topic.name}`;
    const cause = topic.lastError;
    if (cause !== undefined) {
      return new KafkaError('TIMED_OUT', `the topic's metadata could not be fetched: ${cause.message}`, {
        about,
        cause,
      });
    }
    const count = topic.image?.partitions.length ?? 0;
    if (count === 0 && topic.lookUps === 0) {
      return new KafkaError('TIMED_OUT', "the topic's metadata could not be fetched: no broker has responded", {
        about,
      });
    }
    const detail =
      count === 0
        ? 'the topic does not exist'
        : `partition ${partition} does not exist; the topic has ${count} partitions`;
    return new KafkaError('UNKNOWN_TOPIC_OR_PARTITION', detail, { about, advice: 'create it first' });
  }
}
