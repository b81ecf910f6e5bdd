import { ApiError, type Compression, COMPRESSION_TYPES, type CompressionType, type Crc32c } from '@trunkline/kernel';
import { readInt32, writeInt32 } from './big-endian.js';
import { type HeaderScreen, firstRejected } from './header-screen.js';
import { ATTRIBUTES, BATCH, BATCH_HEADER_BYTES, LOG_OVERHEAD_BYTES, MAGIC, RecordBatch } from './record-batch.js';
import { type Walk, walkRecords } from './record-walk.js';

/** A topic's rules for produced batches. The comments give the corresponding Kafka settings. */
export interface ProduceRules {
  /** max.message.bytes: the limit on a batch as it is sent. */
  readonly messageBytesMax: number;
  /** message.timestamp.type */
  readonly timestampType: 'CreateTime' | 'LogAppendTime';
  /** message.timestamp.before.max.ms */
  readonly timestampBeforeMaxMs: number;
  /** message.timestamp.after.max.ms */
  readonly timestampAfterMaxMs: number;
  /** Whether cleanup.policy includes `compact`, which requires a key in every record. */
  readonly compacts: boolean;
  /** compression.type; `producer` keeps the producer's codec. */
  readonly compressionType: CompressionType | 'producer';
  /** The limit on the decompressed size during validation. */
  readonly decompressedBytesMax: number;
  /** Whether the request version allows zstd (Produce v7 and later). */
  readonly takesZstd: boolean;
}

export interface ProduceContext {
  readonly crc32c: Crc32c;
  readonly compression: Compression;
  readonly nowMs: number;
  /** Its error rejects the batch. */
  readonly screen?: HeaderScreen | undefined;
}

/** A rejected record's index in its batch and the reason, for `RecordErrors` in Produce v8 and later. */
export interface RecordError {
  readonly batchIndex: number;
  readonly message: string;
}

/**
 * A rejected batch. `detail` becomes the response's `ErrorMessage`. `recordErrors` is empty if no record is to blame.
 */
export class BatchRefused extends ApiError {
  constructor(
    code: string,
    detail: string,
    readonly recordErrors: readonly RecordError[] = [],
    options?: ErrorOptions,
  ) {
    super(code, detail, options);
    this.name = 'BatchRefused';
  }
}

/**
 * The request does not contain exactly one batch that its version allows. This is checked before the log is consulted.
 */
export class RequestRefused extends BatchRefused {}

/** The bytes up to and including the magic byte, which are needed to identify the format. */
const MAGIC_END = 17;
/** The smallest message of the legacy formats. Any smaller length is invalid. */
const SIZE_MIN = 14;

/**
 * Validates the records that a producer sent for one partition, and returns the batch to append as a view of `bytes`.
 *
 * It sets the append time and corrects a wrong largest timestamp in place. It copies the batch only if
 * `compression.type` differs from the producer's codec. Throws an ApiError, usually {@link BatchRefused}:
 * INVALID_RECORD, CORRUPT_MESSAGE, MESSAGE_TOO_LARGE, UNSUPPORTED_COMPRESSION_TYPE or INVALID_TIMESTAMP.
 */
export function validateProduced(bytes: Uint8Array | null, rules: ProduceRules, context: ProduceContext): RecordBatch {
  const batch = singleBatch(bytes);
  const compression = compressionOf(batch, rules);
  checkHeader(batch, rules, context.crc32c);
  const records = recordsOf(batch, rules, context.compression);
  const walk = walkOf(batch, records, rules, context.nowMs);
  checkRecordErrors(batch, walk, rules);
  if (context.screen !== undefined) checkScreen(batch, records, context.screen);
  const wanted = rules.compressionType === 'producer' ? compression : rules.compressionType;
  const accepted = wanted === compression ? batch : recompressed(batch, records, wanted, rules, context.compression);
  if (rules.timestampType === 'LogAppendTime') accepted.stampAppendTime(context.nowMs, context.crc32c);
  else if (accepted !== batch || walk.maxTimestamp !== batch.maxTimestamp) {
    accepted.setMaxTimestamp(walk.maxTimestamp, context.crc32c);
  }
  return accepted;
}

/** Requires exactly one complete batch with magic 2. As in Kafka, a truncated batch after it is ignored. */
function singleBatch(bytes: Uint8Array | null): RecordBatch {
  const size = completeSizeAt(bytes ?? new Uint8Array(0), 0);
  if (bytes === null || size === undefined)
    throw new RequestRefused('INVALID_RECORD', 'the records do not contain a complete batch');
  const magic = bytes[BATCH.magic]!;
  if (magic !== MAGIC)
    throw new RequestRefused('INVALID_RECORD', `unsupported magic ${magic}; only magic ${MAGIC} is accepted`);
  if (size < BATCH_HEADER_BYTES)
    throw rejected('CORRUPT_MESSAGE', `a batch of ${size} bytes is smaller than its header`);
  if (completeSizeAt(bytes, size) !== undefined) {
    throw new RequestRefused(
      'INVALID_RECORD',
      'the records contain more than one batch; a request allows one per partition',
    );
  }
  return RecordBatch.parse(bytes);
}

function completeSizeAt(bytes: Uint8Array, at: number): number | undefined {
  const left = bytes.byteLength - at;
  if (left < LOG_OVERHEAD_BYTES) return undefined;
  const length = readInt32(bytes, at + BATCH.length);
  if (length < SIZE_MIN) throw rejected('CORRUPT_MESSAGE', `invalid batch length ${length}`);
  if (left < MAGIC_END) return undefined;
  const magic = bytes[at + BATCH.magic]!;
  if (magic > MAGIC) throw rejected('CORRUPT_MESSAGE', `unknown magic ${magic}`);
  const size = length + LOG_OVERHEAD_BYTES;
  return size > left ? undefined : size;
}

function compressionOf(batch: RecordBatch, { takesZstd }: ProduceRules): CompressionType {
  const type = batch.compression;
  if (type === 'zstd' && !takesZstd) {
    throw new RequestRefused('UNSUPPORTED_COMPRESSION_TYPE', 'zstd requires Produce version 7 or later');
  }
  return type;
}

function checkHeader(batch: RecordBatch, { messageBytesMax }: ProduceRules, crc32c: Crc32c): void {
  const { baseOffset, sizeBytes, lastOffsetDelta, recordCount } = batch;
  if (baseOffset !== 0)
    throw rejected('INVALID_RECORD', `the base offset of a produced batch must be 0, got ${baseOffset}`);
  if (sizeBytes > messageBytesMax) {
    throw rejected('MESSAGE_TOO_LARGE', `a batch of ${sizeBytes} bytes exceeds max.message.bytes (${messageBytesMax})`);
  }
  if (!batch.checksumHolds(crc32c)) throw rejected('CORRUPT_MESSAGE', 'batch checksum mismatch');
  if (recordCount <= 0 || lastOffsetDelta + 1 !== recordCount) {
    throw rejected('INVALID_RECORD', `invalid record count ${recordCount} for last offset delta ${lastOffsetDelta}`);
  }
  if (batch.isControl) throw rejected('INVALID_RECORD', 'clients may not write control batches');
  if (batch.hasProducerId && batch.baseSequence < 0) {
    throw rejected('INVALID_RECORD', `invalid base sequence ${batch.baseSequence} in a batch with a producer id`);
  }
}

function recordsOf(batch: RecordBatch, rules: ProduceRules, codecs: Compression): Uint8Array {
  try {
    return batch.recordBytes(codecs, rules.decompressedBytesMax);
  } catch (reason) {
    if (reason instanceof ApiError && reason.code === 'UNSUPPORTED_COMPRESSION_TYPE') {
      throw rejected(reason.code, `the broker cannot validate the batch: ${reason.detail}`);
    }
    // The checksum is valid, so a retry would send the same bytes. Use an error that is not retriable.
    if (!(reason instanceof ApiError) || reason.code !== 'CORRUPT_MESSAGE') throw reason;
    throw new BatchRefused('INVALID_RECORD', reason.detail, [], { cause: reason });
  }
}

function walkOf(batch: RecordBatch, records: Uint8Array, rules: ProduceRules, nowMs: number): Walk {
  const bounded = rules.timestampType === 'CreateTime';
  try {
    return walkRecords(records, batch.recordCount, batch.baseTimestamp, {
      needsKeys: rules.compacts,
      timestampMin: bounded ? nowMs - rules.timestampBeforeMaxMs : Number.NEGATIVE_INFINITY,
      timestampMax: bounded ? nowMs + rules.timestampAfterMaxMs : Number.POSITIVE_INFINITY,
    });
  } catch (reason) {
    if (!(reason instanceof ApiError)) throw reason;
    throw new BatchRefused('INVALID_RECORD', reason.detail, [], { cause: reason });
  }
}

function checkRecordErrors(batch: RecordBatch, { withoutKey, outOfRange }: Walk, rules: ProduceRules): void {
  if (batch.timestampType === 'LogAppendTime') {
    throw rejected('INVALID_TIMESTAMP', 'a produced batch must use CreateTime; only the broker sets LogAppendTime');
  }
  if (withoutKey.length === 0 && outOfRange.length === 0) return;
  const errors: RecordError[] = withoutKey.map((batchIndex) => ({
    batchIndex,
    message: 'a compacted topic requires a key in every record',
  }));
  for (const { index, timestampMs } of outOfRange) {
    if (withoutKey.includes(index)) continue;
    const bounds = `${rules.timestampBeforeMaxMs} ms before and ${rules.timestampAfterMaxMs} ms after now`;
    errors.push({ batchIndex: index, message: `timestamp ${timestampMs} is not within ${bounds}` });
  }
  errors.sort((left, right) => left.batchIndex - right.batchIndex);
  const code = outOfRange.some(({ index }) => !withoutKey.includes(index)) ? 'INVALID_TIMESTAMP' : 'INVALID_RECORD';
  const what = code === 'INVALID_TIMESTAMP' ? 'timestamps out of bounds' : 'records without a key';
  throw new BatchRefused(code, `the batch has ${what}, starting at record ${errors[0]!.batchIndex}`, errors);
}

function checkScreen(batch: RecordBatch, records: Uint8Array, screen: HeaderScreen): void {
  const found = firstRejected(batch, records, screen);
  if (found === undefined) return;
  const { batchIndex, error } = found;
  throw new BatchRefused(error.code, error.detail, [{ batchIndex, message: error.detail }]);
}

/** Recompresses a batch with the topic's codec. This is the only case in which a batch is rewritten. */
function recompressed(
  batch: RecordBatch,
  records: Uint8Array,
  type: CompressionType,
  { messageBytesMax }: ProduceRules,
  codecs: Compression,
): RecordBatch {
  const packed = type === 'none' ? records : codecs.compress(type, records);
  const bytes = new Uint8Array(BATCH_HEADER_BYTES + packed.byteLength);
  bytes.set(batch.bytes.subarray(0, BATCH_HEADER_BYTES));
  bytes.set(packed, BATCH_HEADER_BYTES);
  writeInt32(bytes, BATCH.length, bytes.byteLength - LOG_OVERHEAD_BYTES);
  const attributes = BATCH.attributes + 1;
  bytes[attributes] = (bytes[attributes]! & ~ATTRIBUTES.compression) | COMPRESSION_TYPES[type];
  if (bytes.byteLength > messageBytesMax) {
    throw rejected(
      'MESSAGE_TOO_LARGE',
      `the batch is ${bytes.byteLength} bytes with compression ${type}, which exceeds max.message.bytes (${messageBytesMax})`,
    );
  }
  return RecordBatch.parse(bytes);
}

function rejected(code: string, detail: string): BatchRefused {
  return new BatchRefused(code, detail);
}
