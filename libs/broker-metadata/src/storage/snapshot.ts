import { ApiError, concatBytes, type Crc32c, type NodeId } from '@trunkline/kernel';
import { SnapshotFooterRecord, SnapshotHeaderRecord, encodeBody } from '@trunkline/kafka-protocol';
import { CONTROL_TYPES, batchesIn, buildBatch, controlTypeOf } from '@trunkline/kafka-records';
import { partitionRecordOf } from '../image/record-conversions.js';
import type { LoadedImage } from '../image/image-loader.js';
import { decodeBatch, encodeRecord } from './record-codec.js';
import type { MetadataRecord } from '../records.js';

/** The maximum number of records per snapshot batch. */
const BATCH_RECORDS_MAX = 1000;
/** A snapshot does not keep which broker received the last block of producer ids. */
const NO_BROKER = -1 as NodeId;

/** Yields the records that rebuild an image, which are the contents of a snapshot. */
export function* recordsOf(image: LoadedImage): Generator<MetadataRecord, void, void> {
  for (const [name, featureLevel] of image.features) yield { kind: 'feature-level', name, featureLevel };
  for (const { id, epoch, ...broker } of image.brokers.values()) {
    yield { kind: 'register-broker', brokerId: id, brokerEpoch: epoch, ...broker };
  }
  for (const { id, ...controller } of image.controllers.values()) {
    yield { kind: 'register-controller', controllerId: id, ...controller };
  }
  for (const topic of image.topics) {
    yield { kind: 'topic', name: topic.name, topicId: topic.id };
    for (const partition of topic.partitions) yield partitionRecordOf(topic.id, partition);
  }
  for (const [{ type, name: resourceName }, configs] of image.configs) {
    for (const [name, value] of configs) yield { kind: 'config', resourceType: type, resourceName, name, value };
  }
  yield* image.acls ?? [];
  for (const { entity, values } of image.clientQuotas?.values() ?? []) {
    for (const [key, value] of values) yield { kind: 'client-quota', entity, key, value, remove: false };
  }
  for (const credentials of image.scram?.values() ?? []) yield* credentials.values();
  if (image.nextProducerId > 0n) {
    yield { kind: 'producer-ids', brokerId: NO_BROKER, brokerEpoch: -1n, nextProducerId: image.nextProducerId };
  }
}

/** A control record in a quorum's snapshot: the protocol version or the voter set. */
export interface SnapshotControl {
  readonly type: 'KRAFT_VERSION' | 'KRAFT_VOTERS';
  readonly value: Uint8Array;
}

/**
 * Encodes a snapshot in Kafka's format: a header batch, record batches, and a footer batch that marks it as complete.
 */
export function encodeSnapshot(
  records: Iterable<MetadataRecord>,
  timestampMs: number,
  crc32c: Crc32c,
  controls: readonly SnapshotControl[] = [],
): Uint8Array {
  const chunks: Uint8Array[] = [];
  let baseOffset = 0;
  const put = (values: readonly Uint8Array[], key: Uint8Array | null): void => {
    const isControl = key !== null;
    chunks.push(
      buildBatch(
        values.map((value) => ({ key, value, timestampMs })),
        { crc32c, baseOffset, leaderEpoch: 0, isControl },
      ),
    );
    baseOffset += values.length;
  };
  const header = encodeBody(SnapshotHeaderRecord, 0, { version: 0, lastContainedLogTimestamp: BigInt(timestampMs) });
  put([concatBytes(header)], controlKey('SNAPSHOT_HEADER'));
  for (const { type, value } of controls) put([value], controlKey(type));
  let pending: Uint8Array[] = [];
  for (const record of records) {
    pending.push(encodeRecord(record));
    if (pending.length < BATCH_RECORDS_MAX) continue;
    put(pending, null);
    pending = [];
  }
  if (pending.length > 0) put(pending, null);
  put([concatBytes(encodeBody(SnapshotFooterRecord, 0, { version: 0 }))], controlKey('SNAPSHOT_FOOTER'));
  return concatBytes(chunks);
}

/** Decodes a snapshot. Throws CORRUPT_MESSAGE if it is incomplete or corrupt; it is never treated as empty. */
export function decodeSnapshot(bytes: Uint8Array, crc32c: Crc32c): readonly MetadataRecord[] {
  const records: MetadataRecord[] = [];
  const controls: (string | undefined)[] = [];
  let at = 0;
  for (const batch of batchesIn(bytes)) {
    if (!batch.checksumHolds(crc32c))
      throw new ApiError('CORRUPT_MESSAGE', `the checksum at byte ${at} does not match`);
    if (batch.isControl) controls.push(controlTypeOf(batch));
    else records.push(...decodeBatch(batch));
    at += batch.sizeBytes;
  }
  if (at < bytes.byteLength || controls[0] !== 'SNAPSHOT_HEADER' || controls.at(-1) !== 'SNAPSHOT_FOOTER') {
    throw new ApiError('CORRUPT_MESSAGE', `it ends at byte ${at} of ${bytes.byteLength} without its footer`);
  }
  return records;
}

/** The key of a control record: an int16 version, 0, and its type. */
function controlKey(type: keyof typeof CONTROL_TYPES): Uint8Array {
  return Uint8Array.of(0, 0, 0, CONTROL_TYPES[type]);
}
