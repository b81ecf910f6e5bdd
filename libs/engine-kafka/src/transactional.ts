import {
  type Deliver,
  type Delivery,
  type DeliveryTransaction,
  type OutgoingMessage,
  type PendingRetry,
  RedeliverAfter,
  TrunklineError,
} from '@trunkline/bus/engine';
import {
  type Cluster,
  type GroupMetadata,
  type OffsetToCommit,
  PRODUCER_DEFAULTS,
  Producer,
  type TopicPartition,
  nameOfPartition,
} from '@trunkline/client';
import { asTrunklineError } from './errors.js';
import type { KafkaSettings } from './options.js';
import { headersOf, requestLimitOf } from './publisher.js';

/** The part of a group member that transactions use. */
export interface TransactionalMember {
  readonly generation: GroupMetadata;
  /** The offset that the group has committed; undefined when there is none. */
  committed(partition: TopicPartition): Promise<number | undefined>;
  /** The commit metadata that records a pending retry. */
  metadataOf(partition: TopicPartition, retry: PendingRetry): string;
}

/**
 * Runs each delivery in a transaction that also commits its offset. Each partition has a producer whose transactional
 * ID is made of the group and the partition, so a new owner fences the previous one and ends its open transaction.
 */
export class TransactionalDeliveries {
  readonly #producers = new Map<string, Promise<Producer>>();
  /** Partitions whose last commit got no response, so the message may have been committed. */
  readonly #inDoubt = new Set<string>();

  constructor(
    private readonly cluster: Cluster,
    private readonly settings: KafkaSettings,
    private readonly group: string,
    private readonly deliver: Deliver,
    private readonly member: () => TransactionalMember,
  ) {}

  /** Takes over partitions. When it resolves, no earlier transaction can change their committed offsets. */
  async assign(partitions: readonly TopicPartition[]): Promise<void> {
    await Promise.all(partitions.map((partition) => this.#producer(partition)));
  }

  /** Whether the group's offset may be higher than what is known to be handled. */
  isInDoubt(partition: TopicPartition): boolean {
    return this.#inDoubt.has(nameOfPartition(partition));
  }

  /** Gives up partitions, and aborts their open transactions. */
  async revoke(partitions: readonly TopicPartition[]): Promise<void> {
    await Promise.all(partitions.map((partition) => this.#drop(nameOfPartition(partition))));
  }

  /** Aborts all open transactions. */
  async close(): Promise<void> {
    await Promise.all([...this.#producers.keys()].map((name) => this.#drop(name)));
  }

  async run(delivery: Delivery): Promise<void> {
    const partition = { topic: delivery.channel, partition: delivery.partition };
    const name = nameOfPartition(partition);
    const producer = await this.#producer(partition);
    if (this.#inDoubt.has(name)) {
      const committed = await this.member().committed(partition);
      this.#inDoubt.delete(name);
      if (committed !== undefined && committed > delivery.offset) return;
    }
    producer.beginTransaction();
    const transaction = new HandlerTransaction(producer);
    try {
      await this.deliver({ ...delivery, transaction });
    } catch (reason) {
      transaction.end();
      await this.#abort(producer, delivery, reason).catch(() => this.#drop(name));
      throw reason;
    }
    transaction.end();
    try {
      await this.#commit(producer, { ...partition, offset: delivery.offset + 1 });
    } catch (reason) {
      this.#inDoubt.add(name);
      await this.#drop(name);
      throw asTrunklineError(reason);
    }
  }

  /**
   * Aborts the transaction, and records the attempt and due time in the commit metadata for the next owner. That commit
   * is transactional too: a delayed plain commit could move the offset back after a successful attempt.
   */
  async #abort(producer: Producer, delivery: Delivery, reason: unknown): Promise<void> {
    const failedMs = this.cluster.ports.clock.nowMs();
    await producer.abortTransaction();
    if (!(reason instanceof RedeliverAfter) || reason.until !== undefined) return;
    const { channel: topic, partition, offset, attempt } = delivery;
    const failures = reason.failures ?? delivery.failures;
    const retry = { offset, attempt: attempt + 1, dueMs: failedMs + reason.delayMs, ...(failures && { failures }) };
    const metadata = this.member().metadataOf({ topic, partition }, retry);
    producer.beginTransaction();
    await this.#commit(producer, { topic, partition, offset, metadata });
  }

  async #commit(producer: Producer, offset: OffsetToCommit): Promise<void> {
    const { groupId, memberId, generation } = this.member().generation;
    await producer.sendOffsetsToTransaction([offset], { groupId, memberId, generationId: generation });
    await producer.commitTransaction();
  }

  #producer(partition: TopicPartition): Promise<Producer> {
    const name = nameOfPartition(partition);
    const known = this.#producers.get(name);
    if (known !== undefined) return known;
    const created = this.#createProducer(`${this.group}/${name}`);
    this.#producers.set(name, created);
    created.catch(() => {
      if (this.#producers.get(name) === created) this.#producers.delete(name);
    });
    return created;
  }

  async #createProducer(transactionalId: string): Promise<Producer> {
    const { requestTimeoutMs, deliveryTimeoutMs } = this.settings;
    const maxRequestBytes = requestLimitOf(this.settings);
    const limits = { maxRequestBytes, maxBufferBytes: Math.max(PRODUCER_DEFAULTS.maxBufferBytes, maxRequestBytes) };
    const producer = new Producer(this.cluster, { ...limits, requestTimeoutMs, deliveryTimeoutMs, transactionalId });
    try {
      await producer.initTransactions();
      return producer;
    } catch (reason) {
      await producer.close({ timeoutMs: 0 });
      throw asTrunklineError(reason);
    }
  }

  async #drop(name: string): Promise<void> {
    const known = this.#producers.get(name);
    this.#producers.delete(name);
    const producer = await known?.catch(() => undefined);
    await producer?.close({ timeoutMs: CLOSE_TIMEOUT_MS });
  }
}

/** The time to abort an open transaction. Otherwise the next producer with the same transactional ID aborts it. */
const CLOSE_TIMEOUT_MS = 1_000;

/** A delivery's transaction while its handler runs. */
class HandlerTransaction implements DeliveryTransaction {
  #hasEnded = false;

  constructor(private readonly producer: Producer) {}

  async publish(messages: readonly OutgoingMessage[]): Promise<void> {
    // The producer may already have started the next message's transaction.
    if (this.#hasEnded)
      throw new TrunklineError(
        'MISUSE',
        'the transaction is over because its handler has returned; await every send inside the handler',
      );
    try {
      await this.producer.sendAll(messages.map(recordOf));
    } catch (reason) {
      throw asTrunklineError(reason);
    }
  }

  async restart(): Promise<void> {
    try {
      await this.producer.abortTransaction();
      this.producer.beginTransaction();
    } catch (reason) {
      throw asTrunklineError(reason);
    }
  }

  end(): void {
    this.#hasEnded = true;
  }
}

function recordOf({ channel: topic, key, value, headers }: OutgoingMessage): Parameters<Producer['send']>[0] {
  return { topic, key: key ?? null, value, headers: headersOf(headers) };
}
