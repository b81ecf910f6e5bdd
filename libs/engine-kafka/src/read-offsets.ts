import {
  type Delivery,
  type PartitionLog,
  type StoredMessages,
  type SubscriptionOptions,
  copyDelivery,
} from '@trunkline/bus/engine';
import {
  type Cluster,
  FetchError,
  type FetchSink,
  type FetchedPartition,
  Fetcher,
  type KafkaError,
  type TopicPartition,
} from '@trunkline/kafka-client';
import { type Timer, asError } from '@trunkline/kernel';
import { deliveryOf } from './delivery.js';
import { summaryCapacity } from './summary-codec.js';

/** A read fails if the broker returns nothing for this long. */
const IDLE_TIMEOUT_MS = 10_000;
/** The offsets may lie far apart, so the fetches are small. A broker returns at least one batch. */
const FETCH_OPTIONS = {
  reset: 'none',
  isolationLevel: 'read_committed',
  maxWaitMs: 0,
  partitionMaxBytes: 65_536,
} as const;
const CONNECTION = 'rereads';

/**
 * Lets the dispatcher read parked events again by their offsets. Returns undefined for a subscription that parks no
 * messages.
 */
export function partitionLog(
  cluster: Cluster,
  { isEvents, missed, mode }: SubscriptionOptions,
): PartitionLog | undefined {
  const read: PartitionLog['read'] = (topic, partition, offsets) =>
    new Promise((resolve, reject) => new OffsetRead(cluster, { topic, partition }, offsets, resolve, reject).start());
  return isEvents === true ? { read, missed, ...(mode.kind === 'group' && { summaryCapacity }) } : undefined;
}

/** See `EngineAdmin.peek`. */
export async function peek(
  cluster: Cluster,
  topic: string,
  offset: number,
  count: number,
): Promise<readonly Delivery[]> {
  const offsets = Array.from({ length: count }, (_, index) => offset + index);
  const stored = await new Promise<StoredMessages>((resolve, reject) =>
    new OffsetRead(cluster, { topic, partition: 0 }, offsets, resolve, reject, true).start(),
  );
  return stored.deliveries;
}

class OffsetRead implements FetchSink {
  readonly #fetcher: Fetcher;
  readonly #deliveries: Delivery[] = [];
  #index = 0;
  #logStart = 0;
  #timeout: Timer | undefined;

  constructor(
    private readonly cluster: Cluster,
    private readonly source: TopicPartition,
    private readonly offsets: readonly number[],
    private readonly resolve: (stored: StoredMessages) => void,
    private readonly reject: (reason: Error) => void,
    private readonly stopsAtEnd = false,
  ) {
    this.#fetcher = new Fetcher(cluster, FETCH_OPTIONS, this, CONNECTION);
  }

  start(): void {
    this.#fetcher.add(this.source.topic, this.source.partition, this.offsets[0]!);
    this.#restartTimeout();
  }

  records({ batches, nextOffset, lastStableOffset }: FetchedPartition): void {
    try {
      for (const batch of batches) {
        const records = batch.reader();
        for (let record = records.next(); record !== undefined; record = records.next()) {
          const wanted = this.#firstWantedFrom(record.offset);
          if (wanted === undefined) return this.#finish();
          if (wanted === record.offset) this.#deliveries.push(copyDelivery(deliveryOf(record)));
        }
      }
      if (this.stopsAtEnd && nextOffset >= lastStableOffset) this.#finish();
      else this.#continueFrom(nextOffset);
    } catch (reason) {
      this.#finish(asError(reason));
    }
  }

  failed(_topic: string, _partition: number, error: KafkaError): void {
    if (!(error instanceof FetchError) || error.code !== 'OFFSET_OUT_OF_RANGE') return this.#finish(error);
    const { position, logStartOffset = 0 } = error;
    if (position >= logStartOffset) return this.#finish(error);
    this.#logStart = logStartOffset;
    this.#continueFrom(logStartOffset);
  }

  #firstWantedFrom(offset: number): number | undefined {
    while ((this.offsets[this.#index] ?? Infinity) < offset) this.#index += 1;
    return this.offsets[this.#index];
  }

  #continueFrom(offset: number): void {
    const wanted = this.#firstWantedFrom(offset);
    if (wanted === undefined) return this.#finish();
    this.#fetcher.seek(this.source.topic, this.source.partition, wanted);
    this.#restartTimeout();
  }

  #restartTimeout(): void {
    this.#timeout?.cancel();
    this.#timeout = this.cluster.after(IDLE_TIMEOUT_MS, () =>
      this.#finish(this.#fetcher.lastError ?? new Error(`no records arrived within ${IDLE_TIMEOUT_MS} ms`)),
    );
  }

  #finish(error?: Error): void {
    this.#timeout?.cancel();
    this.#fetcher.stop();
    if (error === undefined) this.resolve({ deliveries: this.#deliveries, logStart: this.#logStart });
    else this.reject(error);
  }
}
