// Checks records.jsonl: `kafka-records` reads each `records` field and, where the bytes must match, writes it back.
import { difference, fromBase64, fromHex, toBase64, toHex } from './json-form.mjs';

const isUnsafe = (value) => typeof value === 'bigint' || value > Number.MAX_SAFE_INTEGER;

/**
 * Whether a vector has offsets or timestamps beyond 2^53. Our offsets and timestamps are safe integers, so such a batch
 * passes through unchanged but its values are read rounded. They are therefore compared to 15 digits.
 */
export const isRounded = ({ batches }) =>
  batches.some((batch) => [batch.baseOffset, batch.maxTimestamp, batch.baseTimestamp].some(isUnsafe));

const ROUNDED_FIELDS = ['baseOffset', 'lastOffset', 'baseTimestamp', 'maxTimestamp', 'offset', 'timestamp'];

function rounded(values) {
  const unsafe = ROUNDED_FIELDS.filter((name) => isUnsafe(values[name]));
  return { ...values, ...Object.fromEntries(unsafe.map((name) => [name, Number(values[name]).toPrecision(15)])) };
}

/** Whether a vector has legacy message sets (magic 0 and 1). Neither Kafka 4 nor our libs read or write them. */
export const isLegacyMessageSet = ({ batches }) => batches.some(({ magic }) => magic < 2);

export function recordLines({ records, platform }) {
  return (line) => {
    const bytes = fromHex(line.hex);
    if (isLegacyMessageSet(line)) return rejectsLegacy(records, bytes);
    const seen = [...records.batchesIn(bytes)];
    if (seen.length !== line.batches.length) return `${seen.length} batches, not ${line.batches.length}`;
    for (const [index, batch] of seen.entries()) {
      const wrong = batchCheck({ records, platform }, batch, line.batches[index]);
      if (wrong !== undefined) return `batch ${index}: ${wrong}`;
    }
    return undefined;
  };
}

function rejectsLegacy(records, bytes) {
  try {
    const read = [...records.batchesIn(bytes)];
    return read.length === 0 ? undefined : 'a legacy message set was read as batches';
  } catch (error) {
    return typeof error.code === 'string' ? undefined : error.stack;
  }
}

function batchCheck({ records, platform }, batch, expected) {
  const valid = batch.checksumHolds(platform.crc32c);
  if (valid !== expected.valid) return `the checksum ${valid ? 'is valid' : 'is invalid'}`;
  if (!valid)
    return difference({ magic: batch.magic, sizeInBytes: batch.sizeBytes }, pick(expected, ['magic', 'sizeInBytes']));
  const wrong = difference(rounded(headerOf(batch)), rounded(pick(expected, Object.keys(headerOf(batch)))));
  if (wrong !== undefined) return wrong;
  const plain = batch.recordBytes(platform.compression);
  const { uncompressedRecordsHex, uncompressedRecordsLength, uncompressedRecordsCrc32c } = expected;
  if (uncompressedRecordsHex !== undefined && toHex(plain) !== uncompressedRecordsHex)
    return 'the uncompressed records differ';
  if (uncompressedRecordsLength !== undefined) {
    const sums = { length: plain.length, sum: platform.crc32c(plain) };
    const differs = difference(sums, { length: uncompressedRecordsLength, sum: uncompressedRecordsCrc32c });
    if (differs !== undefined) return `uncompressed ${differs}`;
  }
  const read = [...batch.records(platform.compression)];
  const differs = difference(read.map(recordOf), expected.records.map(expanded));
  if (differs !== undefined) return `records${differs}`;
  return isRounded({ batches: [expected] }) ? undefined : checkRebuilt({ records, platform }, batch, read, plain);
}

function headerOf(batch) {
  return {
    magic: batch.magic,
    sizeInBytes: batch.sizeBytes,
    baseOffset: batch.baseOffset,
    lastOffset: batch.lastOffset,
    compression: batch.compression,
    timestampType: batch.timestampType,
    crc: batch.checksum,
    partitionLeaderEpoch: batch.leaderEpoch,
    attributes: batch.attributes,
    lastOffsetDelta: batch.lastOffsetDelta,
    baseTimestamp: batch.baseTimestamp,
    maxTimestamp: batch.maxTimestamp,
    producerId: batch.producerId,
    producerEpoch: batch.producerEpoch,
    baseSequence: batch.baseSequence,
    lastSequence: batch.lastSequence,
    isTransactional: batch.isTransactional,
    isControlBatch: batch.isControl,
    deleteHorizonMs: batch.deleteHorizonMs ?? null,
    recordCount: batch.recordCount,
  };
}

const pick = (from, names) => Object.fromEntries(names.map((name) => [name, from[name]]));

const base64 = (bytes) => (bytes === null ? null : toBase64(bytes));

function recordOf({ offset, timestampMs, key, value, headers }) {
  const named = headers.map((header) => ({ key: header.key, value: base64(header.value) }));
  return rounded({ offset, timestamp: timestampMs, key: base64(key), value: base64(value), headers: named });
}

/** Returns the vector's record with its repeated values expanded. */
function expanded({ offset, timestamp, key, value, headers }) {
  return rounded({ offset, timestamp, key: expandValue(key), value: expandValue(value), headers });
}

function expandValue(value) {
  if (typeof value !== 'object' || value === null) return value;
  const one = Buffer.from(fromBase64(value.repeat));
  return toBase64(Buffer.concat(Array.from({ length: value.times }, () => one)));
}

/**
 * Rebuilds the batch from the decoded records. The uncompressed record bytes must be equal, and so must the entire
 * batch if it is not compressed; compressed bytes may differ. Batches that only the cleaner or the log produces are
 * skipped.
 */
function checkRebuilt({ records, platform }, batch, read, plain) {
  if (batch.recordCount === 0 || batch.deleteHorizonMs !== undefined || batch.timestampType === 'LogAppendTime')
    return undefined;
  const builder = new records.BatchBuilder({
    crc32c: platform.crc32c,
    codecs: platform.compression,
    compression: batch.compression,
    baseOffset: batch.baseOffset,
    leaderEpoch: batch.leaderEpoch,
    producerId: batch.producerId,
    producerEpoch: batch.producerEpoch,
    baseSequence: batch.baseSequence,
    isTransactional: batch.isTransactional,
    isControl: batch.isControl,
    lastOffsetDelta: batch.lastOffsetDelta,
  });
  for (const { offset, timestampMs, key, value, headers } of read) {
    builder.add({ timestampMs, key, value, headers, offsetDelta: offset - batch.baseOffset });
  }
  const built = builder.build();
  if (!batch.isCompressed)
    return toHex(built) === toHex(batch.bytes) ? undefined : 'the rebuilt batch has different bytes';
  const again = records.RecordBatch.parse(built).recordBytes(platform.compression);
  return toHex(again) === toHex(plain) ? undefined : 'the rebuilt batch has different records';
}
