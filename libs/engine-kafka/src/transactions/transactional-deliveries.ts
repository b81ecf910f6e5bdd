import { type SubscriptionOptions, type Deliver, type Delivery, revokedError } from '@trunkline/bus/engine';
import { type TopicPartition, nameOfPartition } from '@trunkline/kafka-client';
import { AcceptedSends } from './accepted-sends.js';
import type { TransactionContext } from './context.js';
import { PartitionTransactions } from './partition-transactions.js';

/** How long a partition that is given up may take to commit its handled messages. */
const FLUSH_TIMEOUT_MS = 3_000;

/** Runs the deliveries of a subscription in transactions that also commit their offsets. */
export class TransactionalDeliveries {
  readonly #partitions = new Map<string, PartitionTransactions>();
  readonly #accepted = new AcceptedSends();

  constructor(
    private readonly context: TransactionContext,
    private readonly deliver: Deliver,
  ) {}

  /** The number of handled messages that are not committed yet. */
  get uncommitted(): number {
    return [...this.#partitions.values()].reduce((sum, { uncommitted }) => sum + uncommitted, 0);
  }

  /** Why a partition cannot commit, if any cannot. */
  get lastError(): string | undefined {
    for (const { lastError } of this.#partitions.values()) if (lastError !== undefined) return lastError;
    return undefined;
  }

  /** Returns undefined if the partition is not assigned. */
  of(partition: TopicPartition): PartitionTransactions | undefined {
    return this.#partitions.get(nameOfPartition(partition));
  }

  /** Takes over partitions. When it resolves, no earlier transaction can change their committed offsets. */
  async assign(partitions: readonly TopicPartition[]): Promise<void> {
    const init = (partition: TopicPartition): Promise<void> => {
      const transactions = this.of(partition) ?? new PartitionTransactions(this.context, partition, this.#accepted);
      this.#partitions.set(nameOfPartition(partition), transactions);
      return transactions.init();
    };
    await Promise.all(partitions.map(init));
  }

  run(delivery: Delivery): Promise<void> {
    const transactions = this.of({ topic: delivery.channel, partition: delivery.partition });
    return transactions?.run(delivery, this.deliver) ?? Promise.reject(revokedError());
  }

  /** Commits the handled messages of a partition and gives it up. Resolves like {@link PartitionTransactions.stop}. */
  async release(partition: TopicPartition): Promise<number | undefined> {
    const transactions = this.of(partition);
    const offset = await transactions?.stop(FLUSH_TIMEOUT_MS);
    if (this.of(partition) === transactions) this.#partitions.delete(nameOfPartition(partition));
    return offset;
  }

  /** Drops partitions that have a new owner, and aborts their open transactions. */
  revoke(partitions: readonly TopicPartition[]): void {
    for (const partition of partitions) {
      void this.of(partition)?.abort();
      this.#partitions.delete(nameOfPartition(partition));
    }
  }

  /** Commits the handled messages of all partitions, and aborts the transactions of running handlers. */
  async close(awaitAcks?: SubscriptionOptions['awaitAcks']): Promise<void> {
    await Promise.all(
      [...this.#partitions.values()].map((transactions) => transactions.stop(FLUSH_TIMEOUT_MS, awaitAcks)),
    );
  }
}
