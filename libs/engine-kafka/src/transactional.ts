import {
  type Deliver,
  type Delivery,
  type DeliveryTransaction,
  type OutgoingMessage,
  type PendingRetry,
  RedeliverAfter,
  TrunklineError,
} from '@trunkline/bus';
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

/** What transactions need of the member whose messages they are. */
export interface TransactionalMember {
  readonly generation: GroupMetadata;
  /** The offset that the group has committed; undefined when there is none. */
  committed(partition: TopicPartition): Promise<number | undefined>;
  /** What is to stand beside the offset of a message that comes again. */
  metadataOf(partition: TopicPartition, retry: PendingRetry): string;
}

/**
 * Runs each delivery in a transaction that also commits its offset. A producer for each partition, named after group and
 * partition: who takes the partition over ends what the one before left open, and fences it.
 */
export class TransactionalDeliveries {
  readonly #producers = new Map<string, Promise<Producer>>();
  /** Partitions whose last commit was not answered: the message may be handled. */
  readonly #doubts = new Set<string>();

  constructor(
    private readonly cluster: Cluster,
    private readonly settings: KafkaSettings,
    private readonly group: string,
    private readonly deliver: Deliver,
    private readonly member: () => TransactionalMember,
  ) {}

  /** Takes partitions over. What the group has committed is settled when it resolves. */
  async take(partitions: readonly TopicPartition[]): Promise<void> {
    await Promise.all(partitions.map((partition) => this.#producer(partition)));
  }

  /** Whether the group's offset may be higher than what is known to be handled. */
  isInDoubt(partition: TopicPartition): boolean {
    return this.#doubts.has(nameOfPartition(partition));
  }

  /** They are others' now, or nobody's: what is open is taken back. */
  async leave(partitions: readonly TopicPartition[]): Promise<void> {
    await Promise.all(partitions.map((partition) => this.#drop(nameOfPartition(partition))));
  }

  /** Takes back whatever is open. */
  async close(): Promise<void> {
    await Promise.all([...this.#producers.keys()].map((name) => this.#drop(name)));
  }

  async run(delivery: Delivery): Promise<void> {
    const partition = { topic: delivery.channel, partition: delivery.partition };
    const name = nameOfPartition(partition);
    const producer = await this.#producer(partition);
    if (this.#doubts.has(name)) {
      const committed = await this.member().committed(partition);
      this.#doubts.delete(name);
      if (committed !== undefined && committed > delivery.offset) return;
    }
    producer.beginTransaction();
    const transaction = new HandlersTransaction(producer);
    try {
      await this.deliver({ ...delivery, transaction });
    } catch (reason) {
      transaction.end();
      await this.#takeBack(producer, delivery, reason).catch(() => this.#drop(name));
      throw reason;
    }
    transaction.end();
    try {
      await this.#commit(producer, { ...partition, offset: delivery.offset + 1 });
    } catch (reason) {
      this.#doubts.add(name);
      await this.#drop(name);
      throw asTrunklineError(reason);
    }
  }

  /**
   * Aborts, and leaves attempt and pause beside the message's offset for whoever has it next. By a transaction too: a plain
   * commit that is late on its way could set the group back behind the attempt that succeeds.
   */
  async #takeBack(producer: Producer, delivery: Delivery, reason: unknown): Promise<void> {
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
    const made = this.#make(`${this.group}/${name}`);
    this.#producers.set(name, made);
    made.catch(() => {
      if (this.#producers.get(name) === made) this.#producers.delete(name);
    });
    return made;
  }

  async #make(transactionalId: string): Promise<Producer> {
    const { requestTimeoutMs, deliveryTimeoutMs } = this.settings;
    const requestBytesMax = requestLimitOf(this.settings);
    const limits = { requestBytesMax, bufferBytesMax: Math.max(PRODUCER_DEFAULTS.bufferBytesMax, requestBytesMax) };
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
    await producer?.close({ timeoutMs: CLOSE_MS });
  }
}

/** To take back what is open; the next producer of that name does it otherwise. */
const CLOSE_MS = 1_000;

/** A delivery's transaction while its handler runs. */
class HandlersTransaction implements DeliveryTransaction {
  #isOver = false;

  constructor(private readonly producer: Producer) {}

  async publish(messages: readonly OutgoingMessage[]): Promise<void> {
    // The producer may have the next message's open by now.
    if (this.#isOver) throw new TrunklineError('MISUSE', 'the transaction is over; await what a handler sends');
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
    this.#isOver = true;
  }
}

function recordOf({ channel: topic, key, value, headers }: OutgoingMessage): Parameters<Producer['send']>[0] {
  return { topic, key: key ?? null, value, headers: headersOf(headers) };
}
