import { ApiError } from '@trunkline/kernel';
import { Reader, TransactionLogKey, TransactionLogValue } from '@trunkline/kafka-protocol';
import { decodeValue, encodeKey, encodeValue } from '../record-format.js';
import type { RecordCodec, ShardRecord } from '../state-machine.js';
import {
  NO_PRODUCER_ID,
  type StoredTransaction,
  TRANSACTION_STATES,
  type TransactionRecord,
  transactionPartitions,
} from './transaction-records.js';

/** The version that Apache Kafka writes from `transaction.version` 1 on. */
const VALUE_VERSION = 1;

/** Kafka's `__transaction_state` format: a key is an int16 record type and a body; a value is a version and a body. */
export const transactionRecordCodec: RecordCodec<TransactionRecord> = { encode, decode };

function encode({ transactionalId, value }: TransactionRecord): ShardRecord {
  return { key: encodeKey(TransactionLogKey, { transactionalId }), value: value && encodeTransaction(value) };
}

function encodeTransaction(stored: StoredTransaction): Uint8Array {
  const topics = [...stored.partitions].map(([topic, indexes]) => ({ topic, partitionIds: [...indexes] }));
  const body = {
    producerId: stored.producerId,
    previousProducerId: stored.previousProducerId,
    nextProducerId: stored.nextProducerId,
    producerEpoch: stored.producerEpoch,
    nextProducerEpoch: stored.nextProducerId === NO_PRODUCER_ID ? -1 : 0,
    transactionTimeoutMs: stored.timeoutMs,
    transactionStatus: TRANSACTION_STATES.indexOf(stored.state),
    transactionPartitions: stored.state === 'Empty' ? null : topics,
    transactionLastUpdateTimestampMs: BigInt(Math.floor(stored.updatedMs)),
    transactionStartTimestampMs: BigInt(Math.floor(stored.startedMs)),
    clientTransactionVersion: stored.transactionVersion,
  };
  return encodeValue(TransactionLogValue, body, VALUE_VERSION);
}

/** Throws an ApiError if a record of the known type cannot be parsed, which means a foreign or corrupt log. */
function decode({ key, value }: ShardRecord): TransactionRecord | undefined {
  const reader = new Reader(key, 'transaction key');
  if (reader.int16() !== TransactionLogKey.key) return undefined;
  const { transactionalId } = TransactionLogKey.read(reader, 0);
  return { transactionalId, value: value && decodeTransaction(value) };
}

function decodeTransaction(bytes: Uint8Array): StoredTransaction {
  const body = decodeValue(TransactionLogValue, bytes);
  const state = TRANSACTION_STATES[body.transactionStatus];
  if (state === undefined) throw new ApiError('CORRUPT_MESSAGE', `unknown transaction state ${body.transactionStatus}`);
  return {
    producerId: body.producerId,
    producerEpoch: body.producerEpoch,
    state,
    previousProducerId: body.previousProducerId,
    nextProducerId: body.nextProducerId,
    timeoutMs: body.transactionTimeoutMs,
    partitions: transactionPartitions((body.transactionPartitions ?? []).map((one) => [one.topic, one.partitionIds])),
    startedMs: Number(body.transactionStartTimestampMs),
    updatedMs: Number(body.transactionLastUpdateTimestampMs),
    transactionVersion: body.clientTransactionVersion,
  };
}
