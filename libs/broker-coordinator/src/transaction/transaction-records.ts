/** The stored states of a transactional id. The position of a name is its number in the log. */
export const TRANSACTION_STATES = [
  'Empty',
  'Ongoing',
  'PrepareCommit',
  'PrepareAbort',
  'CompleteCommit',
  'CompleteAbort',
] as const;

export type TransactionState = (typeof TRANSACTION_STATES)[number];

/** Partition indexes by topic name. */
export type TransactionPartitions = ReadonlyMap<string, ReadonlySet<number>>;

export const NO_PARTITIONS: TransactionPartitions = new Map();
export const NO_PRODUCER_ID = -1n;

/** A producer id and one of its epochs. */
export interface ProducerIdentity {
  readonly producerId: bigint;
  readonly producerEpoch: number;
}

/** The complete state of a transactional id. Every change replaces it. */
export interface StoredTransaction extends ProducerIdentity {
  readonly state: TransactionState;
  /**
   * The producer id before the latest epoch bump, if the producer may not have learned of the bump and may still
   * continue. It equals `producerId` unless the epochs were exhausted. Otherwise -1.
   */
  readonly previousProducerId: bigint;
  /** The id that replaces an exhausted `producerId` once the markers are written. Otherwise -1. */
  readonly nextProducerId: bigint;
  readonly timeoutMs: number;
  readonly partitions: TransactionPartitions;
  /** The wall-clock start of the latest transaction, or -1 if there has been none since InitProducerId. */
  readonly startedMs: number;
  readonly updatedMs: number;
  /** 2 if the latest transaction ended with an epoch bump (KIP-890), otherwise 0. */
  readonly transactionVersion: number;
}

/** A record of `__transaction_state`. A null value deletes the id. */
export interface TransactionRecord {
  readonly transactionalId: string;
  readonly value: StoredTransaction | null;
}

/** Whether the outcome is decided, and its markers may not all be written yet. */
export function isPrepared({ state }: StoredTransaction): boolean {
  return state === 'PrepareCommit' || state === 'PrepareAbort';
}

/** Groups partitions by topic, without duplicates. */
export function transactionPartitions(
  topics: Iterable<readonly [topic: string, indexes: Iterable<number>]>,
): TransactionPartitions {
  const partitions = new Map<string, Set<number>>();
  for (const [topic, indexes] of topics) {
    for (const index of indexes) partitions.getOrInsert(topic, new Set()).add(index);
  }
  return partitions.size === 0 ? NO_PARTITIONS : partitions;
}
