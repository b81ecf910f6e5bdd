import type { Reply } from '../state-machine.js';
import type { ProducerIdentity, StoredTransaction, TransactionPartitions } from './transaction-records.js';

/** InitProducerId. */
export interface InitTransactionRequest {
  readonly kind: 'init';
  readonly timeoutMs: number;
  /** The identity of a running producer that requests a new epoch (KIP-360). Undefined for a new instance. */
  readonly expected: ProducerIdentity | undefined;
  /** Set when the request is repeated after `needs-producer-id`. */
  readonly unusedProducerId?: bigint;
}

/** AddPartitionsToTxn and AddOffsetsToTxn. */
export interface AddPartitionsRequest extends ProducerIdentity {
  readonly kind: 'add';
  readonly partitions: TransactionPartitions;
  /** Changes nothing. The caller looks for the partitions in the result. */
  readonly verifyOnly: boolean;
}

/** EndTxn. */
export interface EndTransactionRequest extends ProducerIdentity {
  readonly kind: 'end';
  readonly commit: boolean;
  /** Whether the producer gets a new epoch for its next transaction (KIP-890). */
  readonly bumpsEpoch: boolean;
  /** Set when the request is repeated after `needs-producer-id`. */
  readonly unusedProducerId?: bigint;
}

export type TransactionRequest = InitTransactionRequest | AddPartitionsRequest | EndTransactionRequest;

export type TransactionErrorCode =
  | 'CONCURRENT_TRANSACTIONS'
  | 'COORDINATOR_NOT_AVAILABLE'
  | 'INVALID_PRODUCER_ID_MAPPING'
  | 'INVALID_TXN_STATE'
  | 'PRODUCER_FENCED';

/** The identity with which the producer continues, and the partitions of its open transaction. */
export interface TransactionSuccess extends ProducerIdentity {
  readonly kind: 'ok';
  readonly partitions: TransactionPartitions;
}

/** `needs-producer-id` changes nothing: the caller allocates an id, which takes I/O, and repeats the request. */
export type TransactionResult =
  | TransactionSuccess
  | { readonly kind: 'error'; readonly code: TransactionErrorCode }
  | { readonly kind: 'needs-producer-id' };

/** A request and the callback for its result. */
export interface TransactionCall {
  readonly request: TransactionRequest;
  readonly reply: Reply<TransactionResult>;
}

export type TransactionInput = { readonly transactionalId: string } & (
  | ({ readonly kind: 'request' } & TransactionCall)
  /** `prepared` is the object that the shard announced. It identifies the transaction, which id and epoch do not. */
  | { readonly kind: 'markers-written'; readonly prepared: StoredTransaction; readonly reply: Reply<void> }
  | { readonly kind: 'check-timeout' | 'check-expiry' | 'stop-waiting' }
);
