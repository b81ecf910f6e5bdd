import { asError, concatBytes, utf8 } from '@trunkline/kernel';
import { partitionOfKey } from '@trunkline/kafka-protocol';
import { KafkaError } from '../error.js';
import { DedupePartitionWriter, type DedupeSend, type DedupeWriterDependencies } from './dedupe-partition-writer.js';

export interface DedupeSenderDependencies extends DedupeWriterDependencies {
  readonly deliveryTimeoutMs: number;
  readonly maxBufferBytes: number;
  /** A collision-resistant hash of at most 63 characters. */
  readonly digestOf: (bytes: Uint8Array) => string;
}

export interface DedupeMessage {
  readonly channel: string;
  /** Default: that of the key. */
  readonly partition?: number;
  readonly key?: Uint8Array;
  readonly value: Uint8Array | null;
  readonly headers: ReadonlyMap<string, Uint8Array>;
}

type Done = DedupeSend['done'];

const RECORD_OVERHEAD_BYTES = 100;

/** Routes messages with a dedupe id to their partition's writer. Without a key, the id chooses the partition. */
export class DedupeSender {
  /** The writers that have messages, by `topic/partition`. */
  readonly #writers = new Map<string, DedupePartitionWriter>();
  /** By topic, the messages that wait for its metadata. They are called with the error if the lookup failed. */
  readonly #lookups = new Map<string, Done[]>();
  readonly #running = new Set<Promise<void>>();
  #bufferedBytes = 0;

  constructor(private readonly deps: DedupeSenderDependencies) {}

  /** Whether a plain message must go through {@link inOrder}. */
  get isBusy(): boolean {
    return this.#running.size > 0;
  }

  /** Stores the message unless one with its key and id was stored within that one's window. */
  send(
    message: DedupeMessage,
    { id, windowMs }: { readonly id: string; readonly windowMs: number },
    onDone: Done,
  ): void {
    const { cluster, deliveryTimeoutMs, maxBufferBytes, digestOf } = this.deps;
    const { clock } = cluster.ports;
    const { channel, key = null, value } = message;
    const headers = Array.from(message.headers, ([name, bytes]) => ({ key: name, value: bytes }));
    let sizeBytes = RECORD_OVERHEAD_BYTES + (key?.byteLength ?? 0) + (value?.byteLength ?? 0);
    for (const header of headers) sizeBytes += header.key.length + header.value.byteLength;
    if (this.#bufferedBytes > 0 && this.#bufferedBytes + sizeBytes > maxBufferBytes) {
      return onDone(new KafkaError('OVERLOADED', 'the send buffer is full'));
    }
    this.#bufferedBytes += sizeBytes;
    const done: Done = (error, outcome) => {
      this.#bufferedBytes -= sizeBytes;
      onDone(error, outcome);
    };
    // The mark of a high-priority job stays outside the hash, so that a broker can add it to the ids of `<queue>.high`.
    const mark = id.startsWith(' ') ? ' ' : '';
    const scopedId = concatBytes([
      utf8(`${key?.byteLength ?? -1} ${id.slice(mark.length)}`),
      ...(key === null ? [] : [key]),
    ]);
    const record = {
      id: mark + digestOf(scopedId),
      timestampMs: BigInt(Math.floor(clock.nowMs())),
      key,
      value,
      headers,
    };
    const send = { record, windowMs, sizeBytes, deadlineMs: clock.monotonicMs() + deliveryTimeoutMs, done };
    const route: Done = (error) => {
      const partition = this.#partitionOf(channel, key ?? scopedId, message.partition);
      if (partition !== undefined) this.#writerOf(channel, partition).queue.push(send);
      else done(error ?? new KafkaError('UNKNOWN_TOPIC_OR_PARTITION', `topic ${channel} does not exist`));
    };
    if (this.#lookups.has(channel) || this.#partitionOf(channel, scopedId) === undefined)
      this.#lookup(channel).push(route);
    else route();
  }

  /** Calls `produce` once the deduplicated messages that may have this key are stored. */
  inOrder(channel: string, key: Uint8Array, produce: () => void, partition?: number): void {
    const route = (): void => {
      const writer = this.#writers.get(`${channel}/${this.#partitionOf(channel, key, partition)}`);
      if (writer === undefined) produce();
      else writer.queue.push(produce);
    };
    const waiting = this.#lookups.get(channel);
    if (waiting === undefined) route();
    else waiting.push(route);
  }

  /** Resolves when every message has settled or has been handed to the producer. */
  async flush(): Promise<void> {
    while (this.isBusy) await Promise.all(this.#running);
  }

  #partitionOf(topic: string, key: Uint8Array, chosen?: number): number | undefined {
    const count = this.deps.cluster.image.topics.get(topic)?.partitions.length ?? 0;
    return count === 0 ? undefined : (chosen ?? partitionOfKey(key, count));
  }

  #writerOf(topic: string, partition: number): DedupePartitionWriter {
    const name = `${topic}/${partition}`;
    let writer = this.#writers.get(name);
    if (writer === undefined) {
      this.#writers.set(name, (writer = new DedupePartitionWriter(this.deps, topic, partition)));
      this.#track(writer.drain(() => this.#writers.delete(name)));
    }
    return writer;
  }

  #lookup(topic: string): Done[] {
    const known = this.#lookups.get(topic);
    if (known !== undefined) return known;
    const waiting: Done[] = [];
    this.#lookups.set(topic, waiting);
    const resume: Done = (error) => {
      this.#lookups.delete(topic);
      for (const route of waiting) route(error);
    };
    const found = this.deps.cluster.topic(topic).then(() => undefined, asError);
    this.#track(found.then(resume));
    return waiting;
  }

  #track(work: Promise<void>): void {
    this.#running.add(work);
    void work.finally(() => this.#running.delete(work));
  }
}
