import { ApiError, type Crc32c } from '@trunkline/kernel';
import {
  BatchSlab,
  buildBatch,
  isQueueBatch,
  type LogRecord,
  RecordBatch,
  RecordCursor,
} from '@trunkline/kafka-records';
import { StoredRecord } from './stored-record.js';

/*
 * The records that the job store adds to a queue's log. They are control records, which Kafka clients skip.
 * docs/internals/job-store-broker.md describes the format.
 */

/** The version 0 and the control type 30000. */
const CONTROL_KEY = Uint8Array.of(0, 0, 0x75, 0x30);
const KIND = { journal: 1, result: 2, copy: 3 } as const;
const JOURNAL_HEADER_BYTES = 9;
const slab = new BatchSlab();
/**
 * Record values get their own slab. A value is garbage once it is copied into a batch, but the log's cache keeps the
 * batch, and with it everything else in the batch's slab.
 */
const valueSlab = new BatchSlab();

/** An entry of the machine's journal. */
export interface JournalRecord {
  /** The offset from which the journal is sufficient, once this record has been read. */
  readonly replayFrom: number;
  /** Empty in the record that completes a snapshot. */
  readonly entry: Uint8Array;
}

export function encodeJournalRecord({ replayFrom, entry }: JournalRecord): Uint8Array {
  const value = withKind(KIND.journal, entry, JOURNAL_HEADER_BYTES);
  new DataView(value.buffer, value.byteOffset).setFloat64(1, replayFrom);
  return value;
}

export function encodeResult(result: Uint8Array): Uint8Array {
  return withKind(KIND.result, result);
}

/** Wraps a job's record, with its offset and timestamp. */
export function encodeCopy({ offset, timestampMs, key, value, headers }: LogRecord, crc32c: Crc32c): Uint8Array {
  return withKind(KIND.copy, buildBatch([{ timestampMs, key, value, headers }], { crc32c, baseOffset: offset }));
}

/** Builds a control batch with one record. */
export function buildQueueBatch(value: Uint8Array, timestampMs: number, crc32c: Crc32c): RecordBatch {
  return RecordBatch.parse(buildBatch([{ key: CONTROL_KEY, value, timestampMs }], { crc32c, isControl: true, slab }));
}

/** Returns undefined for any other batch. Throws ApiError CORRUPT_MESSAGE for a record of an unknown kind. */
export function journalRecordOf(batch: RecordBatch): JournalRecord | undefined {
  if (!isQueueBatch(batch)) return undefined;
  const value = batch.records().next().value?.value;
  if (value?.[0] === KIND.result || value?.[0] === KIND.copy) return undefined;
  if (value?.[0] !== KIND.journal || value.length < JOURNAL_HEADER_BYTES) throw unexpected(batch.baseOffset, 'known');
  const replayFrom = new DataView(value.buffer, value.byteOffset).getFloat64(1);
  return { replayFrom, entry: value.subarray(JOURNAL_HEADER_BYTES) };
}

/** Reads a result record, or the value of an imported job's record or of its copy. Throws ApiError CORRUPT_MESSAGE. */
export function decodeResult(record: StoredRecord): Uint8Array {
  if (record.isWrapped && record.value?.[0] === KIND.result) return record.value.subarray(1);
  const { value } = record.isWrapped ? decodeCopy(record) : record;
  if (value === null) throw new ApiError('CORRUPT_MESSAGE', `the record at offset ${record.offset} has no result`);
  return value;
}

/** Unwraps a control record. Throws ApiError CORRUPT_MESSAGE unless it is a copy. */
export function decodeCopy({ offset, value }: LogRecord): StoredRecord {
  const batch = value?.[0] === KIND.copy ? RecordBatch.parse(value, 1) : undefined;
  const cursor = batch && new RecordCursor(batch, batch.recordBytes(undefined));
  if (cursor?.next() !== true) throw unexpected(offset, 'a job');
  return new StoredRecord(cursor, false);
}

function withKind(kind: number, bytes: Uint8Array, headerBytes = 1): Uint8Array {
  const value = valueSlab.take(headerBytes + bytes.length);
  value[0] = kind;
  value.set(bytes, headerBytes);
  return value;
}

function unexpected(offset: number, expected: string): ApiError {
  return new ApiError('CORRUPT_MESSAGE', `the control record at offset ${offset} is not ${expected}`);
}
