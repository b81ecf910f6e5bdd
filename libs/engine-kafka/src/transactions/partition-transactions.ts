import {
  type SubscriptionOptions,
  type Deliver,
  type Delivery,
  type PendingRetry,
  RedeliverAfter,
  revokedError,
  waitAtMost,
} from '@trunkline/bus/engine';
import { type Producer, type TopicPartition, nameOfPartition } from '@trunkline/kafka-client';
import { asTrunklineError } from '../errors.js';
import type { AcceptedSends } from './accepted-sends.js';
import { CommitQueue, MAX_BATCH_MESSAGES, type PendingCommit } from './commit-queue.js';
import type { TransactionContext } from './context.js';
import { HandlerTransaction } from './handler-transaction.js';
import { PartitionProducer } from './partition-producer.js';

/** The most messages that an owner can have started without committing them. */
const MAX_UNCOMMITTED = 2 * MAX_BATCH_MESSAGES + 1;
/** A transaction that is in flight for this long is reported. */
const SLOW_COMMIT_MS = 10_000;

/**
 * Runs the deliveries of one partition in transactions. A delivery usually resolves before it is committed, so that the
 * next handler can run meanwhile. The dispatcher's position is therefore ahead of the group's offset.
 */
export class PartitionTransactions {
  readonly #producer: PartitionProducer;
  readonly #queue: CommitQueue;
  /** By offset, messages that were handled after one that has to run again. They are committed after it. */
  readonly #handled = new Map<number, PendingCommit>();
  /** The running delivery. Cleared when its result must not be committed in the current order. */
  #running: HandlerTransaction | undefined;
  /** The offset that the group has once everything queued is committed. */
  #offset = -1;
  /** How many of the next messages are committed one at a time instead of in batches. */
  #aloneCount = 1;
  #isRereading = false;
  #stopped: Promise<number | undefined> | undefined;

  constructor(
    private readonly context: TransactionContext,
    private readonly partition: TopicPartition,
    private readonly accepted: AcceptedSends,
  ) {
    this.#producer = new PartitionProducer(context, partition);
    this.#queue = new CommitQueue(this.#producer, context.cluster.ports.clock, (culprit, later) =>
      this.#runAgain(culprit, later),
    );
  }

  /** The number of handled messages, and other changes of the offset, that wait for a transaction to commit. */
  get uncommitted(): number {
    return this.#queue.size;
  }

  get lastError(): string | undefined {
    if (this.#producer.lastError !== undefined || this.#queue.inFlightMs < SLOW_COMMIT_MS)
      return this.#producer.lastError;
    return `the transaction of ${nameOfPartition(this.partition)} is still not committed after ${SLOW_COMMIT_MS} ms`;
  }

  async init(): Promise<void> {
    await this.#producer.init();
  }

  /**
   * Sets the offset at which reading starts. If the previous owner crashed, any of its uncommitted messages may be the
   * cause. They are committed one at a time, so that the next crash leaves the offset at the poison message.
   */
  start(offset: number, hasOwnerCrashed: boolean): void {
    this.#offset = offset;
    this.#aloneCount = hasOwnerCrashed ? MAX_UNCOMMITTED : 1;
  }

  async run(delivery: Delivery, deliver: Deliver): Promise<void> {
    if (this.#stopped !== undefined || this.#isRereading) throw revokedError();
    this.#dismissRunning();
    const isInserted = delivery.insertion !== undefined;
    const handled = isInserted ? undefined : this.#handled.get(delivery.offset);
    if (handled !== undefined) {
      this.#handled.delete(delivery.offset);
      this.#add(handled);
      return await this.#queue.capacity();
    }
    const transaction: HandlerTransaction = new HandlerTransaction(this.#producer, this.accepted, () =>
      this.#beginOwn(transaction),
    );
    this.#running = transaction;
    try {
      await deliver({ ...delivery, transaction });
      transaction.end();
      await (isInserted ? this.#commitInserted(transaction) : this.#succeeded(delivery, transaction));
      if (transaction.isAwaited) await transaction.reportOutcome(true);
    } catch (reason) {
      transaction.end();
      await transaction.reportOutcome(false);
      await this.#failed(delivery, transaction, reason);
      throw reason;
    } finally {
      if (this.#running === transaction) this.#running = undefined;
    }
  }

  /** Commits a position that has passed offsets without messages, such as transaction markers. */
  advance(position: number): void {
    if (position <= this.#offset || this.#running !== undefined || this.#isRereading || this.#stopped !== undefined)
      return;
    this.#add({ offset: position, sends: [], bytes: 0 });
  }

  /** Call this when the log was truncated or replaced, and is read again from `offset`. */
  truncate(offset: number): void {
    this.#dismissRunning();
    this.#handled.clear();
    this.#queue.truncate(offset);
    this.#producer.committedOffset = -1;
    this.start(offset, false);
  }

  /**
   * Commits the handled messages for at most `deadlineMs`, and aborts the rest. Resolves with the last offset that was
   * committed here (-1 for none), or with undefined if handled messages remain or the group's offset is uncertain.
   */
  stop(deadlineMs: number, awaitAcks?: SubscriptionOptions['awaitAcks']): Promise<number | undefined> {
    this.#stopped ??= this.#stop(deadlineMs, awaitAcks);
    return this.#stopped;
  }

  /** Aborts everything immediately, because the partition has a new owner. */
  async abort(): Promise<void> {
    await Promise.all([this.stop(0), this.#producer.close()]);
  }

  async #stop(deadlineMs: number, awaitAcks?: SubscriptionOptions['awaitAcks']): Promise<number | undefined> {
    this.#running = undefined;
    if (this.#queue.size > 0) {
      const committed = this.#queue.flush().then(() => this.#queue.size === 0);
      await (awaitAcks?.(committed) ?? waitAtMost(this.context.cluster.ports.clock, deadlineMs, committed));
    }
    await this.#producer.close();
    const isCertain = this.#queue.size === 0 && !this.#isRereading && !this.#producer.isInDoubt;
    return isCertain ? this.#producer.committedOffset : undefined;
  }

  async #succeeded(delivery: Delivery, transaction: HandlerTransaction): Promise<void> {
    const { sends, bytes, own } = transaction;
    const commit = { offset: delivery.offset + 1, sends, bytes, delivery };
    if (own === undefined && this.#isRereading) this.#handled.set(delivery.offset, commit);
    const producer = own === undefined ? undefined : await own;
    this.#checkRunning(transaction);
    if (producer !== undefined) await this.#commitOwn(producer, commit.offset);
    else {
      this.#add(commit);
      if (this.#aloneCount === 0 && !transaction.isAwaited) return await this.#queue.capacity();
      await this.#queue.flush();
      this.#checkRunning(transaction);
    }
    if (this.#aloneCount > 0) this.#aloneCount -= 1;
  }

  /**
   * Commits the transaction of an inserted delivery, which has no offset in this partition. The group's offset is
   * committed unchanged, so that the coordinator fences a former member. After a failure, that offset cannot show
   * whether the commit took effect. The delivery is then rejected, and the code that inserted it checks the outcome.
   */
  async #commitInserted(transaction: HandlerTransaction): Promise<void> {
    const producer = await transaction.sendAlone([]);
    this.#checkRunning(transaction);
    try {
      await this.#producer.commit(producer, this.#offset);
    } catch (reason) {
      await this.#producer.recover(reason, undefined);
      throw asTrunklineError(reason);
    }
  }

  /**
   * Records the attempt and due time in the commit metadata for the next owner. That commit is transactional too: a
   * delayed plain commit could move the offset back after a successful attempt.
   */
  async #failed(delivery: Delivery, transaction: HandlerTransaction, reason: unknown): Promise<void> {
    const failedMs = this.context.cluster.ports.clock.nowMs();
    const producer = await transaction.own?.catch(() => undefined);
    if (this.#running !== transaction) return;
    await producer?.abortTransaction().catch(() => this.#producer.discard());
    if (this.#running !== transaction || !(reason instanceof RedeliverAfter) || reason.until !== undefined) return;
    const { offset, attempt, insertion } = delivery;
    if (insertion !== undefined) return;
    const failures = reason.failures ?? delivery.failures;
    const retry = { offset, attempt: attempt + 1, dueMs: failedMs + reason.delayMs, ...(failures && { failures }) };
    this.#add({ offset, sends: [], bytes: 0, retry });
    await this.#queue.flush();
  }

  #add(commit: PendingCommit): void {
    this.#offset = commit.offset;
    this.#queue.add(commit);
  }

  async #beginOwn(transaction: HandlerTransaction): Promise<Producer> {
    await this.#queue.flush();
    this.#checkRunning(transaction);
    const producer = await this.#producer.ready();
    this.#checkRunning(transaction);
    producer.beginTransaction();
    return producer;
  }

  /**
   * Commits a delivery that has its own transaction. Its sends were not buffered and cannot be repeated, so the message
   * is redelivered if the transaction did not commit.
   */
  async #commitOwn(producer: Producer, offset: number): Promise<void> {
    try {
      await this.#producer.commit(producer, offset);
    } catch (reason) {
      if (!(await this.#producer.recover(reason, offset))) throw asTrunklineError(reason);
    }
    this.#offset = offset;
  }

  /**
   * Handles a buffered send that the broker has rejected, although its topic accepted such a message before. The
   * handled message runs again in a transaction of its own, where its handler receives the error and its retry policy
   * applies.
   */
  #runAgain({ delivery, sends }: PendingCommit, later: readonly PendingCommit[]): void {
    for (const { channel } of sends) this.accepted.forget(channel);
    for (const commit of later) if (commit.delivery !== undefined) this.#handled.set(commit.delivery.offset, commit);
    this.#running = undefined;
    this.#isRereading = true;
    if (this.#stopped !== undefined || delivery === undefined) return;
    const { offset, attempt, failures } = delivery;
    const retry: PendingRetry = { offset, attempt: attempt + 1, dueMs: 0, ...(failures && { failures }) };
    this.#offset = offset;
    void this.context.reread(this.partition, retry).then((isReread) => (this.#isRereading = !isReread));
  }

  /**
   * Disregards the running delivery. A handler keeps running after its partition was reset, so any transaction that it
   * has opened is aborted.
   */
  #dismissRunning(): void {
    if (this.#running?.own !== undefined) void this.#producer.discard();
    this.#running = undefined;
  }

  #checkRunning(transaction: HandlerTransaction): void {
    if (this.#running !== transaction) throw revokedError();
  }
}
