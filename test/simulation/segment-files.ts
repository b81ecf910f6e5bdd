import { BATCH_HEADER_BYTES, batchBaseOffsetAt, batchSizeAt } from '@trunkline/kafka-records';
import type { SimDisk, SimRandom } from '@trunkline/test-support';

export const DATA_DIR = '/data';
/** A batch's checksum covers the bytes from this position on. */
const CHECKSUM_FROM = 21;
const LEADER_EPOCH_AT = 12;

/** A record batch, and its position in a segment file or a fetch response. */
export interface RawBatch {
  readonly position: number;
  readonly baseOffset: number;
  readonly bytes: Uint8Array;
}

/** The location of a flipped bit. */
export interface FlippedBit {
  readonly path: string;
  readonly position: number;
  /** The base offset that the damaged batch had before the flip. */
  readonly baseOffset: number;
}

/** Splits `bytes` into batches without verifying them. Stops at the first incomplete one. */
export function splitBatches(bytes: Uint8Array): readonly RawBatch[] {
  const batches: RawBatch[] = [];
  for (let position = 0; position + BATCH_HEADER_BYTES <= bytes.byteLength;) {
    const size = batchSizeAt(bytes, position);
    if (size < BATCH_HEADER_BYTES || position + size > bytes.byteLength) break;
    const baseOffset = batchBaseOffsetAt(bytes, position);
    batches.push({ position, baseOffset, bytes: bytes.subarray(position, position + size) });
    position += size;
  }
  return batches;
}

export function isSameBatch(left: RawBatch, right: RawBatch | undefined): boolean {
  return right !== undefined && Buffer.compare(left.bytes, right.bytes) === 0;
}

/** The segment files of a partition (`topic-0`), oldest first. Empty if the disk does not have the partition. */
export function segmentPaths(disk: SimDisk, partition: string): readonly string[] {
  if (!disk.names('/').includes(DATA_DIR.slice(1)) || !disk.names(DATA_DIR).includes(partition)) return [];
  const dir = `${DATA_DIR}/${partition}`;
  return disk.names(dir).flatMap((file) => (file.endsWith('.log') ? [`${dir}/${file}`] : []));
}

/** Every batch in the segment files of a partition. */
export function storedBatches(disk: SimDisk, partition: string): readonly RawBatch[] {
  return segmentPaths(disk, partition).flatMap((path) => splitBatches(disk.peek(path)));
}

/**
 * Flips a checksummed bit in the active segment of some partition, where recovery finds it. The node must be stopped.
 * `excluded` names a partition that has no other replica. Returns undefined if no active segment has a batch.
 */
export function flipBitInActiveSegment(disk: SimDisk, random: SimRandom, excluded?: string): FlippedBit | undefined {
  const partitions = disk.names(DATA_DIR).filter((name) => /-\d+$/.test(name) && name !== excluded);
  const paths = partitions.flatMap((partition) => segmentPaths(disk, partition).slice(-1));
  return flipBit(disk, paths, random, (size) => CHECKSUM_FROM + random.below(size - CHECKSUM_FROM));
}

/**
 * Flips any bit in a closed segment of a partition. The node must be stopped. Half of the flips hit the header fields that
 * the checksum does not cover. Returns undefined if the partition has no closed segment.
 */
export function flipBitInClosedSegment(disk: SimDisk, random: SimRandom, partition: string): FlippedBit | undefined {
  const paths = segmentPaths(disk, partition).slice(0, -1);
  return flipBit(disk, paths, random, (size) => random.below(random.chance(50) ? CHECKSUM_FROM : size));
}

function flipBit(
  disk: SimDisk,
  paths: readonly string[],
  random: SimRandom,
  chooseByte: (batchSize: number) => number,
): FlippedBit | undefined {
  const segments = paths
    .map((path) => ({ path, batches: splitBatches(disk.peek(path)) }))
    .filter(({ batches }) => batches.length > 0);
  const segment = segments[random.below(Math.max(1, segments.length))];
  if (segment === undefined) return undefined;
  const batch = segment.batches[random.below(segment.batches.length)]!;
  const position = batch.position + chooseByte(batch.bytes.byteLength);
  const bit = random.below(8);
  disk.flip(segment.path, position, makesNextEpoch(disk, segment.path, batch, position, bit) ? 7 : bit);
  return { path: segment.path, position, baseOffset: batch.baseOffset };
}

/** The log accepts a batch whose leader epoch has risen no further than the next one in its checkpoint. */
function makesNextEpoch(disk: SimDisk, path: string, batch: RawBatch, position: number, bit: number): boolean {
  const bytes = Buffer.from(batch.bytes);
  const before = bytes.readInt32BE(LEADER_EPOCH_AT);
  bytes[position - batch.position]! ^= 1 << bit;
  const after = bytes.readInt32BE(LEADER_EPOCH_AT);
  if (after <= before) return false;
  const checkpoint = Buffer.from(disk.peek(path.replace(/\d+\.log$/, 'leader-epoch-checkpoint'))).toString();
  const next = [...checkpoint.matchAll(/^(\d+) (\d+)$/gm)].find(([, , start]) => Number(start) > batch.baseOffset);
  return next !== undefined && after <= Number(next[1]);
}
