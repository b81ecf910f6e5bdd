import { ApiError, type Clock } from '@trunkline/kernel';
import type { Log } from '@trunkline/broker-log';
import { TOPIC_NAME_LENGTH_MAX } from '@trunkline/broker-metadata';
import { errorCode, isRetriable } from '@trunkline/kafka-protocol';
import type { RecordBatch } from '@trunkline/kafka-records';
import { tryParseBatch } from './try-parse-batch.js';

/** A Kafka producer's default request timeout. The batches that were in flight with the rejected one arrive sooner. */
export const RETRY_WAIT_MS = 30_000;
/** The limit for the whole broker. At the limit, the oldest entry is forgotten. */
export const AWAITED_RETRIES_MAX = 20_000;
const SEQUENCE_MAX = 0x7fff_ffff;

/** A partition as one connection names it. */
export interface ProduceTarget {
  readonly connectionId: number;
  /** The topic's name or id. */
  readonly topic: string;
  readonly index: number;
  /** Undefined if this broker does not have the partition, or not yet. */
  readonly log: Pick<Log, 'transactions'> | undefined;
}

/**
 * Keeps the later batches of an idempotent producer from overtaking a rejected first one.
 *
 * A log accepts any sequence from a producer that it does not know, because its state may have expired. If it took the
 * second batch, the first could never be stored, and librdkafka would even report it as delivered.
 */
export class AwaitedRetries {
  /** The earliest rejected sequence of each target and producer, in the order of expiry. */
  readonly #entries = new Map<string, { readonly sequence: number; readonly untilMs: number }>();

  constructor(private readonly clock: Pick<Clock, 'monotonicMs'>) {}

  /** Records that a batch was not appended. Its bytes need not be valid. */
  rejected(target: ProduceTarget, records: Uint8Array | null, code: string): void {
    if (target.topic.length > TOPIC_NAME_LENGTH_MAX) return;
    const batch = records === null ? undefined : tryParseBatch(records);
    if (batch === undefined || !mayBeRetried(batch, code) || !isOfUnknownProducer(target, batch)) return;
    const key = keyOf(target, batch);
    if (this.#awaitedBefore(key, batch) !== undefined) return;
    this.#entries.delete(key);
    this.#entries.set(key, { sequence: batch.baseSequence, untilMs: this.clock.monotonicMs() + RETRY_WAIT_MS });
  }

  /**
   * Throws ApiError NOT_ENOUGH_REPLICAS if an earlier batch must be retried first. Every client retries that error with
   * the same sequence, whereas OUT_OF_ORDER_SEQUENCE_NUMBER is fatal for some.
   */
  check(target: ProduceTarget, batch: RecordBatch): void {
    if (this.#entries.size === 0 || !isOfUnknownProducer(target, batch)) return;
    const key = keyOf(target, batch);
    const sequence = this.#awaitedBefore(key, batch);
    if (sequence === undefined) return void this.#entries.delete(key);
    const why = `producer ${batch.producerId} must retry sequence ${sequence} before sequence ${batch.baseSequence}`;
    throw new ApiError('NOT_ENOUGH_REPLICAS', why);
  }

  /** The awaited sequence, if it precedes the batch. */
  #awaitedBefore(key: string, { baseSequence }: RecordBatch): number | undefined {
    this.#prune();
    const sequence = this.#entries.get(key)?.sequence;
    if (sequence === undefined) return undefined;
    const distance = (baseSequence - sequence) & SEQUENCE_MAX; // Sequences wrap around.
    return distance > 0 && distance < SEQUENCE_MAX / 2 ? sequence : undefined;
  }

  #prune(): void {
    const nowMs = this.clock.monotonicMs();
    for (const [key, { untilMs }] of this.#entries) {
      if (untilMs > nowMs && this.#entries.size <= AWAITED_RETRIES_MAX) return;
      this.#entries.delete(key);
    }
  }
}

/** The Java producer splits a batch that is too large, and sends the parts with the same sequences. */
function mayBeRetried(batch: RecordBatch, code: string): boolean {
  return code === 'MESSAGE_TOO_LARGE' ? batch.recordCount > 1 : isRetriable(errorCode(code));
}

function isOfUnknownProducer({ log }: ProduceTarget, batch: RecordBatch): boolean {
  return batch.hasProducerId && batch.baseSequence >= 0 && log?.transactions?.producer(batch.producerId) === undefined;
}

function keyOf({ connectionId, topic, index }: ProduceTarget, { producerId, producerEpoch }: RecordBatch): string {
  return [connectionId, producerId, producerEpoch, index, topic].join(' ');
}
