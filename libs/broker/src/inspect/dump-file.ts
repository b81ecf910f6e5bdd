import { type Compression, type Crc32c, type Disk, type DiskFile, asError } from '@trunkline/kernel';
import { isPadding } from '@trunkline/broker-log';
import {
  BROKER_CONFIG_DEFINITIONS,
  CONFIG_RESOURCE_TYPES,
  unusedBrokerConfig,
  type MetadataRecord,
  decodeRecord,
} from '@trunkline/broker-metadata';
import { BATCH_HEADER_BYTES, RecordBatch, batchSizeAt, controlTypeOf } from '@trunkline/kafka-records';
import { METADATA_DIR } from '../directories/metadata-directory.js';

export interface DumpOptions {
  readonly disk: Disk;
  /** Resolves after a delay, and keeps the process alive meanwhile. */
  readonly sleep: (delayMs: number) => Promise<void>;
  readonly crc32c: Crc32c;
  readonly compression: Compression;
  /** Whether each batch is followed by its records. */
  readonly records: boolean;
  /** Batches and records before this offset are left out. */
  readonly fromOffset: number;
}

/** One line of a dump. */
export interface DumpEntry {
  readonly type: 'batch' | 'record' | 'padding' | 'error';
  readonly [field: string]: unknown;
}

/** What a file has at a position. */
type Found =
  | { readonly type: 'batch' | 'mismatch'; readonly batch: RecordBatch }
  | { readonly type: 'padding' | 'invalid'; readonly sizeBytes: number };

/** A running broker may be writing the bytes that look damaged, so they are read again for about half a second. */
const REREADS = { count: 25, delayMs: 20 } as const;
const HIDDEN = '(hidden)';
const SECRET_CONFIG = /password|secret|jaas\.config$|\.key$/;

/**
 * Describes the batches of a segment or metadata snapshot, holding one in memory at a time. It continues after a batch
 * with a wrong checksum, and ends where no batch can be parsed. Metadata records are decoded, without their secrets.
 */
export async function* dumpFile(path: string, options: DumpOptions): AsyncGenerator<DumpEntry> {
  const isMetadata = path.includes(METADATA_DIR) || path.endsWith('.checkpoint');
  const file = await options.disk.open(path);
  let position = 0;
  let isDamaged = false;
  const read = async (fileBytes: number): Promise<Found> => {
    const batch = await readBatch(file, position, fileBytes);
    if (batch !== undefined) return { type: batch.checksumHolds(options.crc32c) ? 'batch' : 'mismatch', batch };
    const isZeros = !isMetadata && (await isPadding(file, position));
    return { type: isZeros ? 'padding' : 'invalid', sizeBytes: fileBytes - position };
  };
  try {
    for (const size = await file.size(); position < size;) {
      let found = await read(size);
      for (let left = isDamaged ? 0 : REREADS.count; left > 0 && looksDamaged(found); left--) {
        await options.sleep(REREADS.delayMs);
        const currentSize = await file.size();
        if (currentSize <= position) return; // The log was truncated meanwhile.
        found = await read(currentSize);
      }
      if (!('batch' in found)) {
        const { type, sizeBytes } = found;
        if (type === 'invalid') throw new Error(`the last ${sizeBytes} bytes do not start with a batch`);
        yield { type, file: path, position, sizeBytes };
        return;
      }
      const { type, batch } = found;
      if (type === 'mismatch') {
        isDamaged = true;
        yield { type: 'error', file: path, position, message: `checksum mismatch at offset ${batch.baseOffset}` };
      } else if (batch.lastOffset >= options.fromOffset) {
        yield describeBatch(batch, path, position);
        if (options.records && !batch.isControl) yield* describeRecords(batch, isMetadata, options);
      }
      position += batch.sizeBytes;
    }
  } catch (reason) {
    yield { type: 'error', file: path, position, message: asError(reason).message };
  } finally {
    await file.close();
  }
}

function looksDamaged({ type }: Found): boolean {
  return type === 'mismatch' || type === 'invalid';
}

async function readBatch(file: DiskFile, position: number, fileBytes: number): Promise<RecordBatch | undefined> {
  const header = await file.read(position, BATCH_HEADER_BYTES);
  const left = fileBytes - position;
  const size = header.byteLength < BATCH_HEADER_BYTES ? 0 : batchSizeAt(header, 0);
  if (size < BATCH_HEADER_BYTES || size > left) return undefined;
  const bytes = await file.read(position, size);
  return bytes.byteLength < size ? undefined : RecordBatch.parse(bytes);
}

function describeBatch(batch: RecordBatch, file: string, position: number): DumpEntry {
  const { baseOffset, lastOffset, recordCount, sizeBytes, leaderEpoch, maxTimestamp, compression } = batch;
  const { producerId, producerEpoch, baseSequence, isTransactional } = batch;
  return {
    type: 'batch',
    file,
    position,
    baseOffset,
    lastOffset,
    recordCount,
    sizeBytes,
    leaderEpoch,
    maxTimestamp,
    compression,
    ...(batch.hasProducerId && { producerId, producerEpoch, baseSequence, isTransactional }),
    ...(batch.isControl && { control: controlTypeOf(batch) ?? 'UNKNOWN' }),
  };
}

function* describeRecords(batch: RecordBatch, isMetadata: boolean, options: DumpOptions): Generator<DumpEntry> {
  for (const record of batch.records(options.compression)) {
    const { offset, timestampMs, value } = record;
    if (offset < options.fromOffset) continue;
    if (!isMetadata || value === null) yield { type: 'record', ...record };
    else yield { type: 'record', offset, timestampMs, value: withoutSecrets(decodeRecord(value)) };
  }
}

function withoutSecrets(record: MetadataRecord): object {
  if (record.kind === 'scram-credential') return { ...record, salt: HIDDEN, storedKey: HIDDEN, serverKey: HIDDEN };
  if (record.kind !== 'config' || record.value === null) return record;
  const isOfBroker = record.resourceType === CONFIG_RESOURCE_TYPES.broker;
  const { sensitive } = BROKER_CONFIG_DEFINITIONS.get(record.name) ?? unusedBrokerConfig(record.name);
  const isSecret = (isOfBroker && sensitive) || SECRET_CONFIG.test(record.name);
  return isSecret ? { ...record, value: HIDDEN } : record;
}
