import type { StoredTransaction } from './transaction-records.js';

// Estimates of the heap that transaction state takes. A character counts as two bytes.

const ID_BYTES = 350;
const TOPIC_BYTES = 300;
const PARTITION_BYTES = 40;

/** Estimated bytes of the transaction state of all shards, by kind. Each kind has the limit to itself. */
export interface TransactionMemory {
  /** trunkline.transaction.state.max.bytes */
  readonly bytesMax: number;
  /** Transactional ids, which stay until they expire. */
  idBytes: number;
  /** The partitions of transactions that are not complete. */
  partitionBytes: number;
}

/** One shard's share of the memory. */
export class TransactionMemoryShare {
  #idBytes = 0;
  #partitionBytes = 0;

  constructor(private readonly total: TransactionMemory) {}

  /** Whether a change stays within the limit. One that does not grow the state always does, so transactions can end. */
  allows(transactionalId: string, before: StoredTransaction | undefined, after: StoredTransaction): boolean {
    const { bytesMax, idBytes, partitionBytes } = this.total;
    if (before === undefined) return idBytes + idBytesOf(transactionalId, after) <= bytesMax;
    if (before.partitions === after.partitions) return true;
    const growth = partitionBytesOf(after) - partitionBytesOf(before);
    return growth <= 0 || partitionBytes + growth <= bytesMax;
  }

  change(transactionalId: string, before: StoredTransaction | undefined, after: StoredTransaction | undefined): void {
    this.#add(
      idBytesOf(transactionalId, after) - idBytesOf(transactionalId, before),
      partitionBytesOf(after) - partitionBytesOf(before),
    );
  }

  release(): void {
    this.#add(-this.#idBytes, -this.#partitionBytes);
  }

  #add(idBytes: number, partitionBytes: number): void {
    this.#idBytes += idBytes;
    this.#partitionBytes += partitionBytes;
    this.total.idBytes += idBytes;
    this.total.partitionBytes += partitionBytes;
  }
}

function idBytesOf(transactionalId: string, stored: StoredTransaction | undefined): number {
  return stored === undefined ? 0 : ID_BYTES + 2 * transactionalId.length;
}

function partitionBytesOf(stored: StoredTransaction | undefined): number {
  let bytes = 0;
  for (const [topic, indexes] of stored?.partitions ?? []) {
    bytes += TOPIC_BYTES + 2 * topic.length + PARTITION_BYTES * indexes.size;
  }
  return bytes;
}
