import { ApiError, EMPTY_BYTES, type Compression, type Crc32c, type Offset } from '@trunkline/kernel';
import type { ShardLog, ShardMarker, ShardProducer, ShardRecord } from '@trunkline/broker-coordinator';
import {
  BatchBuilder,
  BatchSlab,
  RecordBatch,
  type RecordHeader,
  batchesIn,
  buildEndTransactionMarker,
  endTransactionMarkerOf,
} from '@trunkline/kafka-records';
import type { Partition } from '../replica/partition.js';

/** A batch is closed before it grows beyond this, unless one record alone is larger. */
const BATCH_BYTES_MAX = 1024 * 1024;
const READ_BYTES_MAX = 1024 * 1024;
/** The limit on a decompressed batch. This broker writes uncompressed batches here, but an imported log may differ. */
const DECOMPRESSED_BYTES_MAX = 64 * 1024 * 1024;
/** Stores `ShardRecord.isCopy`. Kafka's tools ignore the headers of coordinator records. */
const COPY_HEADER: RecordHeader = { key: 'trunkline.copy', value: null };
/** The log copies small batches, so they are short-lived. */
const slab = new BatchSlab();

/**
 * Stores a coordinator shard's records as batches in a partition of an internal topic. They commit at the high
 * watermark.
 */
export class PartitionShardLog implements ShardLog {
  constructor(
    readonly partition: Partition,
    readonly crc32c: Crc32c,
    readonly compression: Compression,
  ) {}

  get endOffset(): number {
    return this.partition.log.endOffset;
  }

  append(records: readonly ShardRecord[], wallMs: number): Promise<void> {
    this.partition.mustLead();
    this.partition.mustHaveMinIsr();
    const batches = this.#batches(records, wallMs);
    if (batches.length === 0) return Promise.resolve();
    const first = this.#append(batches[0]!);
    if (batches.length === 1) return first;
    const committed = [first];
    try {
      for (const bytes of batches.slice(1)) committed.push(this.#append(bytes));
    } catch (reason) {
      committed.push(Promise.reject(reason)); // The first batch is in the log, so this must not throw as if nothing was.
    }
    return Promise.all(committed).then(() => {});
  }

  appendMarker(marker: ShardMarker, wallMs: number): Promise<void> {
    const { producerId, producerEpoch, coordinatorEpoch, committed, transactionVersion = 0 } = marker;
    const end = { type: committed ? 'COMMIT' : 'ABORT', coordinatorEpoch } as const;
    this.partition.mustLead();
    this.partition.mustHaveMinIsr();
    this.partition.transactions.checkMarker({ ...end, producerId, producerEpoch, transactionVersion });
    return this.#append(buildEndTransactionMarker(end, wallMs, { crc32c: this.crc32c, producerId, producerEpoch }));
  }

  async *readAll(): AsyncGenerator<readonly ShardRecord[]> {
    const { log } = this.partition;
    const { startOffset, endOffset } = log;
    let from: Offset = startOffset;
    while (from < endOffset) {
      const { chunks, nextOffset } = await this.partition.read(from, endOffset, READ_BYTES_MAX, true);
      for (const chunk of chunks) {
        for (const batch of batchesIn(chunk)) yield this.#recordsOf(batch, startOffset);
      }
      if (nextOffset <= from) throw new ApiError('CORRUPT_MESSAGE', `${this.partition.name} ends before ${endOffset}`);
      from = nextOffset;
    }
  }

  whenCommitted(): Promise<void> | undefined {
    const { partition } = this;
    const { leaderEpoch } = partition;
    const { endOffset } = partition.log;
    if (partition.highWatermark >= endOffset) return undefined;
    return new Promise((resolve, reject) => {
      const moved = (): void => {
        try {
          partition.mustLead(leaderEpoch);
          if (partition.highWatermark < endOffset) return;
          resolve();
        } catch (reason) {
          reject(reason);
        }
        partition.unwatch(watcher);
      };
      const watcher = { moved };
      partition.watch(watcher);
      moved();
    });
  }

  async advanceStart(offset: number): Promise<void> {
    await this.partition.log.advanceStartOffset(offset as Offset);
  }

  /** Throws synchronously if the log rejects the append. */
  #append(bytes: Uint8Array): Promise<void> {
    let settle: (error?: Error) => void = () => {};
    const committed = new Promise<void>((resolve, reject) => {
      settle = (error) => (error === undefined ? resolve() : reject(error));
    });
    this.partition.appendInternal(bytes, settle);
    return committed;
  }

  /** A batch has the records of one transaction, or of none. */
  #batches(records: readonly ShardRecord[], timestampMs: number): readonly Uint8Array[] {
    const batches: Uint8Array[] = [];
    let builder: BatchBuilder | undefined;
    let batchProducer: ShardProducer | undefined;
    for (const { key, value, producer, isCopy } of records) {
      const isFull = (builder?.sizeBytes ?? 0) + key.byteLength + (value?.byteLength ?? 0) > BATCH_BYTES_MAX;
      if (builder === undefined || isFull || !isSameProducer(producer, batchProducer)) {
        if (builder !== undefined) batches.push(builder.build());
        builder = new BatchBuilder({ crc32c: this.crc32c, slab, isTransactional: producer !== undefined, ...producer });
        batchProducer = producer;
      }
      builder.append(key, value, isCopy === true ? [COPY_HEADER] : [], timestampMs);
    }
    if (builder !== undefined) batches.push(builder.build());
    return batches;
  }

  #recordsOf(batch: RecordBatch, startOffset: Offset): readonly ShardRecord[] {
    if (!batch.checksumHolds(this.crc32c)) {
      throw new ApiError('CORRUPT_MESSAGE', `${this.partition.name}: wrong checksum at offset ${batch.baseOffset}`);
    }
    const records: ShardRecord[] = [];
    if (batch.isControl) return batch.baseOffset >= startOffset ? markerRecordsOf(batch) : records;
    const transaction = batch.isTransactional && { producer: producerOf(batch) };
    for (const { key, value, offset, headers } of batch.records(this.compression, DECOMPRESSED_BYTES_MAX)) {
      if (key === null || offset < startOffset) continue;
      const isCopy = headers.some((header) => header.key === COPY_HEADER.key);
      records.push({ key, value, ...transaction, ...(isCopy && { isCopy }) });
    }
    return records;
  }
}

function producerOf({ producerId, producerEpoch }: RecordBatch): ShardProducer {
  return { producerId, producerEpoch };
}

function isSameProducer(left: ShardProducer | undefined, right: ShardProducer | undefined): boolean {
  return left?.producerId === right?.producerId && left?.producerEpoch === right?.producerEpoch;
}

/** Returns no record for a control batch that is not a transaction marker. */
function markerRecordsOf(batch: RecordBatch): readonly ShardRecord[] {
  const end = endTransactionMarkerOf(batch);
  if (end === undefined) return [];
  const marker = { ...producerOf(batch), committed: end.type === 'COMMIT', coordinatorEpoch: end.coordinatorEpoch };
  return [{ key: EMPTY_BYTES, value: null, marker }];
}
