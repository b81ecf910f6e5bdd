import type { Cluster } from '../cluster/cluster.js';
import { KafkaError } from '../error.js';
import type { TopicPartition } from '../topic-partition.js';
import type { MoveReason } from './fetch/fetch-event.js';
import type { FetchedPartition } from './fetched-partition.js';
import type { FetchedRecord } from './fetched-record.js';
import { type FetchSink, Fetcher } from './fetcher.js';
import type { ConsumerSettings } from './consumer-options.js';
import { type FoundOffset, type OffsetSpec, offsetsFor } from './offsets.js';
import { PartitionQueue } from './partition-queue.js';

/** A position in a partition, with the leader epoch of the preceding record if known. */
export interface ConsumerPosition extends TopicPartition {
  readonly offset: number;
  readonly leaderEpoch?: number | undefined;
}

/** A consumer's partitions: their fetched records, the round-robin order among them, and pending errors. */
export class ConsumerPartitions implements FetchSink {
  readonly fetcher: Fetcher;
  readonly #queues = new Map<string, PartitionQueue>();
  /** Partitions that may have records, longest waiting first. */
  readonly #ready = new Set<PartitionQueue>();
  readonly #errors: KafkaError[] = [];
  /** The number of records returned in a row from the current partition. */
  #consecutive = 0;
  readonly #abort = new AbortController();
  readonly #drained = (queue: PartitionQueue, bytes: number): void => {
    this.fetcher.drained(queue.topic, queue.partition, bytes);
  };

  constructor(
    private readonly cluster: Cluster,
    private readonly settings: ConsumerSettings,
    /** Called when a record or an error may be available. */
    private readonly wake: () => void,
  ) {
    this.fetcher = new Fetcher(cluster, settings.fetcher, this);
  }

  /** Aborted when the consumer stops. */
  get signal(): AbortSignal {
    return this.#abort.signal;
  }

  get all(): readonly PartitionQueue[] {
    return [...this.#queues.values()];
  }

  find({ topic, partition }: TopicPartition): PartitionQueue | undefined {
    return this.#queues.get(`${topic}/${partition}`);
  }

  get(about: TopicPartition): PartitionQueue {
    const queue = this.find(about);
    if (queue !== undefined) return queue;
    const advice = 'assign it, or wait until the group assigns it';
    throw new KafkaError('MISUSE', 'the partition is not assigned to this consumer', {
      about: `topic ${about.topic}/${about.partition}`,
      advice,
    });
  }

  add({ topic, partition, offset, leaderEpoch = -1 }: ConsumerPosition, isWithheld = false): PartitionQueue {
    const queue = new PartitionQueue(topic, partition, offset, leaderEpoch, this.#drained);
    queue.isWithheld = isWithheld;
    this.fetcher.add(topic, partition, offset, leaderEpoch);
    this.#queues.set(`${topic}/${partition}`, queue);
    return queue;
  }

  remove({ topic, partition }: TopicPartition): void {
    const name = `${topic}/${partition}`;
    const queue = this.#queues.get(name);
    if (queue === undefined) return;
    this.#queues.delete(name);
    this.#ready.delete(queue);
    this.fetcher.remove(topic, partition);
  }

  seek(about: ConsumerPosition): void {
    const queue = this.get(about);
    this.fetcher.seek(about.topic, about.partition, about.offset, about.leaderEpoch ?? -1);
    queue.moveTo(about.offset, about.leaderEpoch ?? -1);
    this.#ready.delete(queue);
  }

  pause(about: TopicPartition): void {
    const queue = this.get(about);
    queue.isPaused = true;
    this.fetcher.pause(about.topic, about.partition);
  }

  resume(about: TopicPartition): void {
    const queue = this.get(about);
    queue.isPaused = false;
    this.fetcher.resume(about.topic, about.partition);
    this.markReady(queue);
  }

  /** Marks a partition as ready if it can return records. */
  markReady(queue: PartitionQueue): void {
    if (!queue.isReady) return;
    this.#ready.add(queue);
    this.wake();
  }

  /** Queues an error for the next call that requests records. */
  fail(error: KafkaError): void {
    this.#errors.push(error);
    this.wake();
  }

  /** Removes and returns the next queued error. */
  takeError(): KafkaError | undefined {
    return this.#errors.shift();
  }

  /** Returns the next record, staying on one partition for up to `maxPollRecords`. `onDelivered` receives its queue. */
  next(onDelivered: (queue: PartitionQueue) => void): FetchedRecord | undefined {
    for (const queue of this.#ready) {
      const record = queue.isReady ? this.#nextOf(queue) : undefined;
      if (record === undefined) {
        this.#ready.delete(queue);
        this.#consecutive = 0;
        continue;
      }
      onDelivered(queue);
      if (++this.#consecutive >= this.settings.maxPollRecords) {
        this.#consecutive = 0;
        this.#ready.delete(queue);
        this.#ready.add(queue); // Move it to the back.
      }
      return record;
    }
    return undefined;
  }

  /** Takes up to `max` records, visiting partitions in round-robin order. */
  take(max: number, onDelivered: (queue: PartitionQueue) => void): FetchedRecord[] {
    const records: FetchedRecord[] = [];
    for (const queue of this.#ready) {
      const before = records.length;
      while (records.length < max && queue.isReady) {
        const record = this.#nextOf(queue);
        if (record === undefined) break;
        records.push(record);
      }
      if (records.length > before) onDelivered(queue);
      this.#ready.delete(queue);
      if (records.length < max) continue;
      if (queue.isReady) this.#ready.add(queue); // Move it to the back.
      break;
    }
    return records;
  }

  /** Looks up start positions by the reset policy. Rejects with the first error. */
  async reset(partitions: readonly TopicPartition[]): Promise<ConsumerPosition[]> {
    if (partitions.length === 0) return [];
    const { reset } = this.settings.fetcher;
    if (reset !== 'none') return await this.lookUp(partitions, reset);
    const { topic, partition } = partitions[0]!;
    throw new KafkaError('OFFSET_OUT_OF_RANGE', 'there is no position to start from, and reset is none', {
      about: `topic ${topic}/${partition}`,
      advice: 'assign an offset, commit one first, or set reset to earliest or latest',
    });
  }

  async lookUp(partitions: readonly TopicPartition[], spec: OffsetSpec): Promise<ConsumerPosition[]> {
    const { isolationLevel, requestTimeoutMs: timeoutMs } = this.settings.fetcher;
    const options = { isolationLevel, timeoutMs, signal: this.signal };
    const found: readonly FoundOffset[] = await offsetsFor(this.cluster, partitions, spec, options);
    return found.map(({ topic, partition, offset, error }) => {
      if (error !== undefined) throw error;
      return { topic, partition, offset };
    });
  }

  records(fetched: FetchedPartition): void {
    const queue = this.find(fetched);
    if (queue === undefined) return;
    queue.push(fetched);
    this.markReady(queue);
  }

  failed(topic: string, partition: number, error: KafkaError): void {
    const queue = this.find({ topic, partition });
    // A partition that has already failed has reported its error.
    if (queue !== undefined && !queue.isFailed) this.fail(error);
  }

  moved(topic: string, partition: number, from: number, to: number, reason: MoveReason): void {
    this.cluster.ports.logger.warn('a position was reset', { topic, partition, from, to, reason });
    const queue = this.find({ topic, partition });
    if (queue === undefined) return;
    // After a forward reset, buffered records are still valid. After a rewind or a re-created topic, they are not.
    if (to < from || reason !== 'out-of-range') this.seek({ topic, partition, offset: to });
    else queue.skipTo(to);
  }

  stop(): void {
    this.#abort.abort();
    this.fetcher.stop();
    this.#queues.clear();
    this.#ready.clear();
  }

  #nextOf(queue: PartitionQueue): FetchedRecord | undefined {
    try {
      return queue.next();
    } catch (reason) {
      queue.isFailed = true;
      this.fail(KafkaError.from(reason, 'PROTOCOL_VIOLATION', `topic ${queue.topic}/${queue.partition}`));
      return undefined;
    }
  }
}
