import type { Cluster } from '../cluster/cluster.js';
import { KafkaError } from '../error.js';
import type { GroupMetadata } from '../group/group-member.js';
import type { GroupOptions } from '../group/group-options.js';
import type { GroupOffset } from '../group/offsets.js';
import type { TopicPartition } from '../topic-partition.js';
import { type ConsumerListener, ConsumerMembership } from './consumer-membership.js';
import { type ConsumerOptions, type ConsumerSettings, consumerSettings } from './consumer-options.js';
import { ConsumerPartitions, type ConsumerPosition } from './consumer-partitions.js';
import type { FetchedRecord } from './fetched-record.js';
import type { OffsetSpec } from './offsets.js';
import type { PartitionQueue } from './partition-queue.js';

/** A partition to consume. Without `offset` it keeps its current position, or starts by the reset policy. */
export interface Assignment extends TopicPartition {
  readonly offset?: number | OffsetName;
}
type OffsetName = Exclude<OffsetSpec, number>;

/**
 * Consumes partitions that are assigned manually or by a group, and prefetches their records. Read them with `each`,
 * `poll` or `for await`.
 *
 * If a partition cannot be read, the next read throws once, with an error that names the offset. The other partitions
 * continue, and the failed one stays stopped until `seek`. After a missing right or a failed login, it is retried instead.
 *
 * @example
 * const consumer = client.consumer({ reset: 'earliest' });
 * await consumer.subscribe({ groupId: 'mail', topics: ['orders'] });
 * await consumer.each((record) => console.log(record.offset, record.value));
 */
export class Consumer implements AsyncIterable<FetchedRecord> {
  readonly #settings: ConsumerSettings;
  readonly #partitions: ConsumerPartitions;
  #membership: ConsumerMembership | undefined;
  #wake: (() => void) | undefined;
  #isClosed = false;
  #isHandling = false;
  /** `commit()` was called while the current handler of `each` ran. */
  #isCommitDue = false;
  #closing: Promise<void> | undefined;
  /** The queues of the records returned last. Those records count as processed at the next read. */
  readonly #delivered = new Set<PartitionQueue>();
  readonly #onDelivered = (queue: PartitionQueue): void => void this.#delivered.add(queue);

  constructor(
    private readonly cluster: Cluster,
    options: ConsumerOptions = {},
  ) {
    this.#settings = consumerSettings(options);
    this.#partitions = new ConsumerPartitions(cluster, this.#settings, () => this.#wake?.());
  }

  /** The partitions that are currently assigned. */
  get assignment(): readonly TopicPartition[] {
    return this.#partitions.all.map(({ topic, partition }) => ({ topic, partition }));
  }

  /** The member's identity, for transactional offset commits. Undefined without a group. */
  get groupMetadata(): GroupMetadata | undefined {
    return this.#membership?.member.generation;
  }

  /** The message of the error that is keeping the consumer from reading a partition; undefined while it is healthy. */
  get lastError(): string | undefined {
    return this.#membership?.member.lastError ?? this.#partitions.fetcher.lastError?.message;
  }

  /**
   * Replaces the assignment. A partition that is already assigned and has no `offset` keeps its position.
   *
   * Rejects, without changing anything, if a position cannot be found: with the ListOffsets error, TIMED_OUT, or
   * OFFSET_OUT_OF_RANGE if `reset` is `none`.
   */
  async assign(assignments: readonly Assignment[]): Promise<void> {
    this.#throwIfClosed();
    if (this.#membership !== undefined)
      throw misuse('assign() cannot be used after subscribe(), because the group assigns the partitions');
    const wanted = new Map(assignments.map((one) => [`${one.topic}/${one.partition}`, one]));
    const positions = await this.#positions([...wanted.values()]);
    this.#throwIfClosed();
    for (const { topic, partition } of this.#partitions.all) {
      if (!wanted.has(`${topic}/${partition}`)) this.#partitions.remove({ topic, partition });
    }
    for (const position of positions) {
      if (this.#partitions.find(position) === undefined) this.#partitions.add(position);
      else this.#partitions.seek(position);
    }
  }

  /**
   * Joins a group and consumes the assigned partitions from their committed offsets, or by the reset policy where there
   * is none. Resolves with the first assignment, which may be empty. Rejects like {@link GroupMember.ready}.
   */
  async subscribe(options: GroupOptions, listener: ConsumerListener = {}): Promise<void> {
    this.#throwIfClosed();
    if (this.#membership !== undefined) throw misuse('the consumer is already subscribed');
    if (this.#partitions.all.length > 0)
      throw misuse('subscribe() cannot be used while partitions are assigned manually');
    const { clientRack, isolationLevel } = this.#settings.fetcher;
    const rack = clientRack === '' ? undefined : clientRack;
    this.#membership = new ConsumerMembership(
      this.cluster,
      { isolationLevel, ...(rack !== undefined && { rack }), ...options },
      this.#settings,
      this.#partitions,
      listener,
    );
    await this.#membership.member.ready;
  }

  /**
   * Calls `handler` for one record at a time, until the consumer is closed. A record counts as processed only once its
   * handler has returned. A revocation and `close` wait for a running handler, so it must not await `close`.
   *
   * Rejects with the handler's error, and the next read returns that record again. It also rejects like {@link poll}.
   */
  async each(handler: (record: FetchedRecord) => unknown): Promise<void> {
    if (typeof handler !== 'function') throw misuse(`each() needs a function, got ${typeof handler}`);
    while (!this.#isClosed) {
      this.#startRead();
      const record = this.#nextRecord();
      if (record !== undefined) await this.#handle(record, handler);
      else await this.#waitForWake(this.#settings.autoCommitIntervalMs || undefined); // An idle consumer commits too.
    }
  }

  /**
   * Returns the next records of one or more partitions, waiting up to `maxWaitMs` for the first. The result is empty
   * after a timeout or if the consumer closes. The records of the previous `poll` now count as processed.
   *
   * Throws a partition's error once (a FetchError has the offset), MISUSE for concurrent reads, or CLOSED.
   */
  async poll(maxWaitMs: number): Promise<readonly FetchedRecord[]> {
    this.#startRead();
    const { maxPollRecords } = this.#settings;
    let records = this.#take(maxPollRecords);
    if (records.length > 0 || maxWaitMs <= 0) return records;
    const deadlineMs = this.#nowMs() + maxWaitMs;
    for (let leftMs = maxWaitMs; leftMs > 0; leftMs = deadlineMs - this.#nowMs()) {
      await this.#waitForWake(leftMs);
      if (this.#isClosed) return [];
      records = this.#take(maxPollRecords);
      if (records.length > 0) return records;
    }
    return records;
  }

  /**
   * Yields records until the consumer is closed. Leaving the loop, even by an exception, marks the current record as
   * processed and does not close the consumer. Use {@link each} if a failed record must be delivered again.
   */
  [Symbol.asyncIterator](): AsyncIterator<FetchedRecord, undefined, void> {
    return {
      next: () => this.#next(),
      return: async () => {
        this.#markProcessed();
        return { done: true, value: undefined };
      },
    };
  }

  /** The offset of the next record to be returned. Throws MISUSE if the partition is not assigned. */
  position(topic: string, partition: number): number {
    return this.#partitions.get({ topic, partition }).position;
  }

  /** Moves to an offset. `leaderEpoch` is that of the preceding record and enables truncation detection (KIP-320). */
  seek(topic: string, partition: number, offset: number, leaderEpoch = -1): void {
    this.#throwIfClosed();
    this.#partitions.seek({ topic, partition, offset, leaderEpoch });
  }

  /** Moves the partitions, by default all assigned ones, to their start. Rejects with the first lookup error. */
  async seekToBeginning(partitions: readonly TopicPartition[] = this.assignment): Promise<void> {
    await this.seekTo('earliest', partitions);
  }

  async seekToEnd(partitions: readonly TopicPartition[] = this.assignment): Promise<void> {
    await this.seekTo('latest', partitions);
  }

  /** Moves to either end, or to the first record at or after an epoch-millisecond time (the end if there is none). */
  async seekTo(spec: OffsetSpec, partitions: readonly TopicPartition[] = this.assignment): Promise<void> {
    this.#throwIfClosed();
    for (const partition of partitions) this.#partitions.get(partition);
    const found = await this.#partitions.lookUp(partitions, spec);
    const late = found.filter(({ offset }) => offset < 0);
    const ends = late.length === 0 ? [] : await this.#partitions.lookUp(late, 'latest');
    for (const position of [...found.filter(({ offset }) => offset >= 0), ...ends]) {
      if (this.#partitions.find(position) !== undefined) this.#partitions.seek(position);
    }
  }

  /** Stops returning and fetching records of these partitions until they are resumed. They stay assigned. */
  pause(partitions: readonly TopicPartition[] = this.assignment): void {
    for (const partition of partitions) this.#partitions.pause(partition);
  }

  resume(partitions: readonly TopicPartition[] = this.assignment): void {
    for (const partition of partitions) this.#partitions.resume(partition);
  }

  /**
   * The number of offsets between the position and the end that this consumer may read, as of the last fetch response.
   * Undefined before the first response. Control records are counted.
   */
  lag(topic: string, partition: number): number | undefined {
    const { position } = this.#partitions.get({ topic, partition });
    const marks = this.#partitions.fetcher.watermarks(topic, partition);
    const isCommitted = this.#settings.fetcher.isolationLevel === 'read_committed';
    const end = isCommitted ? marks?.lastStableOffset : marks?.highWatermark;
    return end === undefined || end < 0 ? undefined : Math.max(0, end - position);
  }

  /**
   * Commits the offsets. By default it commits the positions, treating every returned record as processed. Rejects like
   * `GroupMember.commit`, or with MISUSE without a group. A record that `each` is handling is committed once its handler
   * has returned.
   */
  async commit(offsets?: readonly GroupOffset[]): Promise<void> {
    if (this.#membership === undefined) throw misuse('commit() requires a group; call subscribe() first');
    if (offsets === undefined && this.#isHandling) this.#isCommitDue = true;
    else if (offsets === undefined) this.#markProcessed();
    await this.#membership.commit(offsets);
  }

  /**
   * Stops consuming and leaves the group. Returned records count as processed, and are committed if auto-commit is on.
   * A pending `poll` or `for await` ends without records. Resolves within `deadlineMs` and never rejects.
   */
  close(deadlineMs = 30_000): Promise<void> {
    this.#closing ??= this.#close(deadlineMs);
    return this.#closing;
  }

  async #close(deadlineMs: number): Promise<void> {
    if (!this.#isHandling) this.#markProcessed();
    this.#isClosed = true;
    this.#wake?.();
    await this.#membership?.close(deadlineMs);
    this.#partitions.stop();
  }

  async #handle(record: FetchedRecord, handler: (record: FetchedRecord) => unknown): Promise<void> {
    const queue = this.#partitions.get(record);
    const { topic, partition, position, leaderEpoch } = queue;
    let finish!: () => void;
    queue.handling = new Promise((resolve) => (finish = resolve));
    this.#isHandling = true;
    this.#isCommitDue = false;
    let isHandled = false;
    try {
      await handler(record);
      this.#markProcessed();
      isHandled = true;
      if (this.#isCommitDue && this.#partitions.find(record) === queue) await this.#membership?.commit();
    } catch (reason) {
      if (isHandled) throw reason;
      this.#delivered.clear();
      // The partition may have been lost, or the handler may have chosen another position.
      const isUnmoved = !this.#isClosed && this.#partitions.find(record) === queue && queue.position === position;
      if (isUnmoved) this.#partitions.seek({ topic, partition, offset: record.offset, leaderEpoch });
      throw reason;
    } finally {
      this.#isHandling = false;
      queue.handling = undefined;
      finish();
    }
  }

  async #positions(assignments: readonly Assignment[]): Promise<ConsumerPosition[]> {
    const bySpec = new Map<OffsetName | undefined, TopicPartition[]>();
    const positions: ConsumerPosition[] = [];
    for (const { topic, partition, offset } of assignments) {
      if (typeof offset === 'number') positions.push({ topic, partition, offset });
      else if (offset !== undefined || this.#partitions.find({ topic, partition }) === undefined) {
        bySpec.getOrInsert(offset, []).push({ topic, partition });
      }
    }
    const found = await Promise.all(
      [...bySpec].map(([spec, group]) => {
        return spec === undefined ? this.#partitions.reset(group) : this.#partitions.lookUp(group, spec);
      }),
    );
    return [...positions, ...found.flat()];
  }

  #next(): Promise<IteratorResult<FetchedRecord, undefined>> {
    try {
      if (this.#isClosed) return Promise.resolve({ done: true, value: undefined });
      this.#startRead();
      const record = this.#nextRecord();
      return record === undefined ? this.#waitForNext() : Promise.resolve({ done: false, value: record });
    } catch (reason) {
      return Promise.reject(KafkaError.from(reason, 'MISUSE'));
    }
  }

  async #waitForNext(): Promise<IteratorResult<FetchedRecord, undefined>> {
    for (;;) {
      await this.#waitForWake();
      if (this.#isClosed) return { done: true, value: undefined };
      const record = this.#nextRecord();
      if (record !== undefined) return { done: false, value: record };
    }
  }

  #nextRecord(): FetchedRecord | undefined {
    const record = this.#partitions.next(this.#onDelivered);
    if (record === undefined) this.#throwError();
    return record;
  }

  #take(max: number): FetchedRecord[] {
    const records = this.#partitions.take(max, this.#onDelivered);
    if (records.length === 0) this.#throwError();
    return records;
  }

  #throwError(): void {
    const error = this.#partitions.takeError();
    if (error !== undefined) throw error;
  }

  /** Starts a read, which marks the records returned so far as processed. */
  #startRead(): void {
    this.#throwIfClosed();
    if (this.#isHandling) throw misuse('records cannot be read, because a handler of each() is still running');
    if (this.#wake !== undefined) throw misuse('another poll or iteration is already waiting for records');
    this.#markProcessed();
    this.#membership?.autoCommit(this.#nowMs());
  }

  #markProcessed(): void {
    for (const queue of this.#delivered) queue.markProcessed();
    this.#delivered.clear();
  }

  #waitForWake(limitMs?: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = limitMs === undefined ? undefined : this.cluster.after(limitMs, () => this.#wake?.());
      this.#wake = () => {
        this.#wake = undefined;
        timer?.cancel();
        resolve();
      };
    });
  }

  #throwIfClosed(): void {
    if (this.#isClosed) throw new KafkaError('CLOSED', 'the consumer is closed', { about: 'consumer' });
  }

  #nowMs(): number {
    return this.cluster.ports.clock.monotonicMs();
  }
}

function misuse(detail: string): KafkaError {
  return new KafkaError('MISUSE', detail, { about: 'consumer' });
}
