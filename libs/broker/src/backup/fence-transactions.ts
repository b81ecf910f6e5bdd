import {
  NO_PRODUCER_ID,
  type StoredTransaction,
  fencedTransaction,
  isPrepared,
  transactionRecordCodec,
} from '@trunkline/broker-coordinator';
import type { Crc32c } from '@trunkline/kernel';
import { RecordBatch, buildBatch } from '@trunkline/kafka-records';

/**
 * Replays one partition of `__transaction_state` during a restore, and fences its producers. A producer that outlived
 * the broker could otherwise commit a transaction of which the backup has only a part.
 */
export class TransactionFencer {
  readonly #transactions = new Map<string, StoredTransaction>();

  replay(batches: readonly RecordBatch[]): void {
    for (const batch of batches) {
      if (batch.isControl) continue;
      for (const { key, value } of batch.records()) {
        const record = key === null ? undefined : transactionRecordCodec.decode({ key, value });
        if (record?.value === null) this.#transactions.delete(record.transactionalId);
        else if (record !== undefined) this.#transactions.set(record.transactionalId, record.value);
      }
    }
  }

  /**
   * Yields the records that abort each open transaction, and give every transactional id a new producer id. A decided
   * transaction keeps its outcome, and changes its id once the coordinator has written the markers.
   */
  *fencingBatches(unusedProducerId: () => bigint, nowMs: number, crc32c: Crc32c): Generator<RecordBatch, void, void> {
    for (const [transactionalId, stored] of this.#transactions) {
      const decided = stored.state === 'Ongoing' ? fencedTransaction(stored, false, nowMs) : stored;
      const id = unusedProducerId();
      const newId = isPrepared(decided) ? { nextProducerId: id } : { producerId: id, producerEpoch: 0 };
      const value = { ...decided, ...newId, previousProducerId: NO_PRODUCER_ID };
      const record = transactionRecordCodec.encode({ transactionalId, value });
      yield RecordBatch.parse(buildBatch([{ key: record.key, value: record.value, timestampMs: nowMs }], { crc32c }));
    }
  }
}
