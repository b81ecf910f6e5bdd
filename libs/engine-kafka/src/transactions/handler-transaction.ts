import { type DeliveryTransaction, type OutgoingMessage, TrunklineError } from '@trunkline/bus/engine';
import type { Producer } from '@trunkline/kafka-client';
import { asTrunklineError } from '../errors.js';
import { type AcceptedSends, sizeOf } from './accepted-sends.js';
import { MAX_BATCH_BYTES } from './commit-queue.js';
import type { PartitionProducer } from './partition-producer.js';

/** The memory that a buffered send takes besides its bytes. */
const SEND_OVERHEAD_BYTES = 128;

/**
 * A delivery's transaction while its handler runs.
 *
 * Sends are buffered, so a handler that fails leaves nothing in a transaction that it shares with others. A send that
 * the broker might reject, or that exceeds the buffer, gives the delivery a broker transaction of its own instead. Its
 * handler then receives the broker's error.
 */
export class HandlerTransaction implements DeliveryTransaction {
  /** The buffered sends. */
  sends: OutgoingMessage[] = [];
  bytes = 0;
  /** Set once the delivery has its own transaction. Resolves with the producer on which that is open. */
  own: Promise<Producer> | undefined;
  readonly #listeners: ((isCommitted: boolean) => Promise<void>)[] = [];
  #hasEnded = false;

  /** `begin` commits the earlier messages of the partition, and starts a transaction. */
  constructor(
    private readonly producer: PartitionProducer,
    private readonly accepted: AcceptedSends,
    private readonly begin: () => Promise<Producer>,
  ) {}

  get clusterId(): string | undefined {
    return this.producer.clusterId;
  }

  async publish(messages: readonly OutgoingMessage[]): Promise<void> {
    this.#checkOpen();
    if (this.own === undefined && this.#buffer(messages)) return;
    await this.sendAlone(messages);
  }

  /** Sends the buffer and these messages in a transaction of its own, and resolves with that transaction's producer. */
  async sendAlone(messages: readonly OutgoingMessage[]): Promise<Producer> {
    const sends = [...this.sends.splice(0), ...messages];
    this.own ??= this.begin();
    try {
      await this.producer.send(await this.own, sends);
    } catch (reason) {
      throw asTrunklineError(reason);
    }
    for (const message of messages) this.accepted.add(message);
    return await this.own;
  }

  async restart(): Promise<void> {
    this.#checkOpen();
    this.sends = [];
    this.bytes = 0;
    await this.reportOutcome(false);
    if (this.own === undefined) return;
    try {
      const producer = await this.own;
      await producer.abortTransaction();
      producer.beginTransaction();
    } catch (reason) {
      throw asTrunklineError(reason);
    }
  }

  onOutcome(listener: (isCommitted: boolean) => Promise<void>): void {
    this.#listeners.push(listener);
  }

  /** Whether a listener waits for the outcome, so that it must be committed before the next handler starts. */
  get isAwaited(): boolean {
    return this.#listeners.length > 0;
  }

  async reportOutcome(isCommitted: boolean): Promise<void> {
    for (const listener of this.#listeners.splice(0)) await listener(isCommitted);
  }

  end(): void {
    this.#hasEnded = true;
  }

  #buffer(messages: readonly OutgoingMessage[]): boolean {
    const bytes = messages.reduce((sum, message) => sum + sizeOf(message) + SEND_OVERHEAD_BYTES, this.bytes);
    if (bytes > MAX_BATCH_BYTES || !messages.every((message) => this.accepted.covers(message))) return false;
    this.bytes = bytes;
    for (const message of messages) this.sends.push(copyOf(message));
    return true;
  }

  #checkOpen(): void {
    if (!this.#hasEnded) return;
    const detail = 'the transaction is over because its handler has returned; await every send inside the handler';
    throw new TrunklineError('MISUSE', detail);
  }
}

/** A sender may reuse its buffers once the send has resolved. */
function copyOf({ channel, partition, key, value, headers }: OutgoingMessage): OutgoingMessage {
  const copied = new Map<string, Uint8Array>();
  headers.forEach((header, name) => copied.set(name, copyBytes(header)));
  return {
    channel,
    ...(partition !== undefined && { partition }),
    ...(key !== undefined && { key: copyBytes(key) }),
    value: value && copyBytes(value),
    headers: copied,
  };
}

/** Small copies share Node's buffer pool, which is cheaper than an allocation each. */
function copyBytes(bytes: Uint8Array): Uint8Array {
  return Buffer.from(bytes);
}
