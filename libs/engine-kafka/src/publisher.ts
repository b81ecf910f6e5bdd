import {
  BEST_EFFORT_CLOSE_MS,
  KeylessRotation,
  type MessageHeaders,
  type OutgoingMessage,
  PublishCall,
  TrunklineError,
} from '@trunkline/bus/engine';
import {
  type Cluster,
  DedupeSender,
  PUSH_CONNECTION,
  Producer,
  type ProducerHeader,
  partitionOfKey,
} from '@trunkline/kafka-client';
import { defaultPendingSendBytes, defaultPendingSends } from '@trunkline/kernel';
import { configuredHeapBytes } from '@trunkline/platform';
import { bestEffortProducer } from './best-effort-producer.js';
import { asTrunklineError } from './errors.js';
import { withSizeLimitFix } from './size-limit.js';
import type { AdmissionReader } from './jobs/admission-reader.js';
import { digestOf } from './limits/digest.js';
import type { KafkaSettings } from './options.js';
import { producerOptions } from './producer-options.js';
import { isCutOff, reachablePartition } from './unreachable-leaders.js';

/** How long to wait for an unknown topic to appear. Brokers learn about a new topic at different times. */
const UNKNOWN_TOPIC_MS = 3_000;
/**
 * Once pending messages use this share of the buffer, or of the bus's default `maxPendingSends`, further messages for a
 * partition with an unreachable leader are rejected. That leaves capacity for the other partitions.
 */
const CUT_OFF_BUFFER_SHARE = 0.75;
const CUT_OFF_MESSAGES_MAX = CUT_OFF_BUFFER_SHARE * defaultPendingSends(configuredHeapBytes());
const BUS_BYTES_MAX = defaultPendingSendBytes(configuredHeapBytes());
const NO_HEADERS: readonly ProducerHeader[] = [];

interface TopicState {
  /** Whether the topic has `flush: 'os'`: its messages are acknowledged before they are flushed to disk. */
  isOs: boolean;
  /** Whether the topic is a queue of the job store. */
  isQueue: boolean;
  keyless: KeylessRotation | undefined;
  /** Messages that are not acknowledged yet. */
  pending: number;
}

/**
 * Produces idempotently with acks=all. Messages without a key are spread round-robin, so that workers share them
 * evenly.
 *
 * Topics that are not flushed to disk have their own producer and connection. On a shared connection their
 * acknowledgements would wait for the other topics' disk syncs. In push mode, subscriptions use that connection too.
 */
export class Publisher {
  /** Set if the brokers have a job store. */
  admissions: AdmissionReader | undefined;
  readonly #flushed: Producer;
  readonly #os: Producer;
  readonly #dedupe: DedupeSender;
  readonly #topics = new Map<string, TopicState>();
  readonly #unsubscribe: () => void;
  #pending = 0;
  #pendingBytes = 0;
  #bestEffort: Producer | undefined;
  #isClosed = false;

  /** `restore` is called for a topic that is missing while messages wait for it. */
  constructor(
    private readonly cluster: Cluster,
    private readonly settings: KafkaSettings,
    restore: (topic: string) => void,
  ) {
    const { requestTimeoutMs, deliveryTimeoutMs, maxBufferBytes } = settings;
    const options = {
      ...producerOptions(settings),
      maxBufferBytes,
      maxBlockMs: 0,
      unknownTopicTimeoutMs: Math.min(UNKNOWN_TOPIC_MS, deliveryTimeoutMs),
      waitsForMetadata: true,
    };
    this.#flushed = new Producer(cluster, options);
    this.#os = new Producer(cluster, { ...options, connectionName: settings.push ? PUSH_CONNECTION : 'produce-os' });
    const flush = (topic: string, partition: number): Promise<void> | undefined => {
      const { pending, isOs } = this.#stateOf(topic);
      return pending === 0 ? undefined : (isOs ? this.#os : this.#flushed).flush({ topic, partition });
    };
    this.#dedupe = new DedupeSender({ cluster, requestTimeoutMs, deliveryTimeoutMs, maxBufferBytes, digestOf, flush });
    this.#unsubscribe = cluster.onImage(({ topics }) => {
      for (const [topic, { pending }] of this.#topics) if (pending > 0 && !topics.has(topic)) restore(topic);
    });
  }

  /** Sends this topic through the producer that does not wait for disk syncs. */
  markOs(topic: string): void {
    this.#stateOf(topic).isOs = true;
  }

  /**
   * Records that a topic is a queue of the job store. Its jobs name a partition, as replies do, but must use the
   * durable producer.
   */
  markQueue(topic: string): void {
    this.#stateOf(topic).isQueue = true;
  }

  publish(messages: readonly OutgoingMessage[], onStored?: (index: number) => void): Promise<void> {
    if (this.#isClosed) return Promise.reject(new TrunklineError('CLOSED', 'the engine is closed'));
    const call = new PublishCall(messages.length, this.cluster.image.brokers.size > 1 ? onStored : undefined);
    for (let index = 0; index < messages.length; index++) this.#publish(messages[index]!, call, index);
    return call.settled;
  }

  /** Flushes pending messages. Each settles within its delivery timeout. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#unsubscribe();
    const { deliveryTimeoutMs: timeoutMs } = this.settings;
    const bestEffort = this.#bestEffort?.close({ timeoutMs: BEST_EFFORT_CLOSE_MS });
    if (this.#dedupe.isBusy) await this.#dedupe.flush();
    await Promise.all([this.#flushed.close({ timeoutMs }), this.#os.close({ timeoutMs }), bestEffort]);
    await this.admissions?.flush();
  }

  /** Rejects pending messages. */
  abandon(): void {
    for (const producer of [this.#flushed, this.#os, this.#bestEffort]) producer?.abandon();
  }

  #publish(message: OutgoingMessage, call: PublishCall, index: number): void {
    const invalid = this.#validate(message);
    if (invalid !== undefined) return call.done(index, invalid);
    if (message.isBestEffort === true) this.#produceBestEffort(message, call, index);
    else if (message.dedupe !== undefined || this.#dedupe.isBusy) this.#publishInOrder(message, call, index);
    else this.#produce(message, call, index);
  }

  /** Deduplicated messages bypass the producer, so plain messages with their key must wait for them. */
  #publishInOrder(message: OutgoingMessage, call: PublishCall, index: number): void {
    const { channel, partition, key, dedupe, onAdmission } = message;
    if (dedupe !== undefined) {
      this.#dedupe.send(message, dedupe, (error, outcome) => {
        if (error !== undefined) return call.done(index, this.#translateError(error, channel));
        if (onAdmission !== undefined && typeof outcome === 'object') return this.#admit(message, outcome, call, index);
        onAdmission?.(outcome === 'duplicate' ? 'taken' : 'unknown');
        call.done(index);
      });
    } else if (key === undefined) this.#produce(message, call, index);
    else this.#dedupe.inOrder(channel, key, () => this.#produce(message, call, index), partition);
  }

  #produce(message: OutgoingMessage, call: PublishCall, index: number): void {
    const { channel, partition, key, value, headers, onAdmission } = message;
    const state = this.#stateOf(channel);
    // Apart from jobs, only replies name a partition. Their caller has a timeout, so they need not be durable.
    const producer = (partition !== undefined && !state.isQueue) || state.isOs ? this.#os : this.#flushed;
    const chosen = partition ?? (key === undefined ? this.#nextPartition(message, state) : undefined);
    if (this.#mustShed(channel, chosen, key)) {
      const detail = `${channel}: the partition's leader is unreachable, and the send buffer is nearly full`;
      return call.done(index, new TrunklineError('OVERLOADED', detail));
    }
    const sizeBytes = value?.byteLength ?? 0;
    const record = { topic: channel, partition: chosen, key: key ?? null, value, headers: headersOf(headers) };
    state.pending += 1;
    this.#pending += 1;
    this.#pendingBytes += sizeBytes;
    producer.enqueue(record, (error, storedIn, offset, timestampMs, isJobAdded) => {
      state.pending -= 1;
      this.#pending -= 1;
      this.#pendingBytes -= sizeBytes;
      if (error !== undefined) return call.done(index, this.#translateError(error, channel));
      if (offset >= 0) message.onPosition?.({ offset, timestampMs });
      if (onAdmission !== undefined && isJobAdded !== true) {
        return this.#admit(message, { partition: storedIn, offset }, call, index);
      }
      onAdmission?.('added');
      call.done(index);
    });
  }

  #mustShed(channel: string, partition: number | undefined, key: Uint8Array | undefined): boolean {
    const bytesMax = Math.min(this.settings.maxBufferBytes, BUS_BYTES_MAX) * CUT_OFF_BUFFER_SHARE;
    if (this.#pending < CUT_OFF_MESSAGES_MAX && this.#pendingBytes < bytesMax) return false;
    const count = this.#partitionCount(channel);
    return count > 0 && isCutOff(this.cluster, channel, partition ?? partitionOfKey(key!, count));
  }

  /**
   * Settles the send of a stored job once the job store has reported whether it added the job. The offset is -1 if it
   * is unknown.
   */
  #admit(
    { channel, onAdmission }: OutgoingMessage,
    { partition, offset }: { readonly partition: number; readonly offset: number },
    call: PublishCall,
    index: number,
  ): void {
    const reading = offset < 0 ? undefined : this.admissions?.read(channel, partition, offset);
    void Promise.resolve(reading).then((admission) => {
      onAdmission?.(admission ?? 'unknown');
      call.done(index);
    });
  }

  #produceBestEffort({ channel, key, value, headers }: OutgoingMessage, call: PublishCall, index: number): void {
    this.#bestEffort ??= bestEffortProducer(this.cluster, this.settings);
    // These records are rare. With a shape of their own, V8 would deoptimize the producer whenever it frees that shape.
    const record = { topic: channel, partition: undefined, key: key ?? null, value, headers: headersOf(headers) };
    this.#bestEffort.enqueue(record, (error) => {
      call.done(index, error === undefined ? undefined : this.#translateError(error, channel));
    });
  }

  #validate({ channel, partition, value, isCopy }: OutgoingMessage): TrunklineError | undefined {
    const { maxMessageBytes } = this.settings;
    const bytes = value?.byteLength ?? 0;
    if (bytes > maxMessageBytes && isCopy !== true) {
      const detail = `${channel}: a value of ${bytes} bytes exceeds maxMessageBytes (${maxMessageBytes})`;
      return new TrunklineError('MESSAGE_TOO_LARGE', detail);
    }
    const count = this.#partitionCount(channel);
    if (partition === undefined || count === 0 || partition < count) return undefined;
    return new TrunklineError(
      'ENGINE_REFUSED',
      `${channel} has ${count} partitions; there is no partition ${partition}`,
    );
  }

  /** Picks a partition round-robin. Returns undefined while the topic is unknown; the producer then chooses. */
  #nextPartition({ channel }: OutgoingMessage, state: TopicState): number | undefined {
    const count = this.#partitionCount(channel);
    if (count === 0) return undefined;
    const { clock, random } = this.cluster.ports;
    // The rotation starts at a random partition, or the first messages of all senders would go to the same instance.
    state.keyless ??= new KeylessRotation(clock, random.below(count));
    return reachablePartition(this.cluster, channel, state.keyless.next(count), count);
  }

  #stateOf(topic: string): TopicState {
    let state = this.#topics.get(topic);
    if (state === undefined) {
      state = { isOs: false, isQueue: false, keyless: undefined, pending: 0 };
      this.#topics.set(topic, state);
    }
    return state;
  }

  #partitionCount(channel: string): number {
    return this.cluster.image.topics.get(channel)?.partitions.length ?? 0;
  }

  #translateError(error: Error, channel: string): TrunklineError {
    if (Reflect.get(error, 'code') === 'UNKNOWN_TOPIC_OR_PARTITION') {
      const detail = `topic ${channel} does not exist; create it first with ensure()`;
      return new TrunklineError('ENGINE_REFUSED', detail, { cause: error });
    }
    if (Reflect.get(error, 'code') === 'OVERLOADED') {
      const detail = `the send buffer is full; send more slowly or raise maxBufferBytes (${this.settings.maxBufferBytes})`;
      return new TrunklineError('OVERLOADED', detail, { cause: error });
    }
    return asTrunklineError(withSizeLimitFix(error, this.settings.maxMessageBytes));
  }
}

export function headersOf(headers: MessageHeaders): readonly ProducerHeader[] {
  if (headers.size === 0) return NO_HEADERS;
  const all: ProducerHeader[] = [];
  headers.forEach((value, key) => all.push({ key, value }));
  return all;
}
