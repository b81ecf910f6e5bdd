import { crc32c } from '@trunkline/platform';
import { BATCH_HEADER_BYTES, LOG_OVERHEAD_BYTES } from '@trunkline/kafka-records';
import type { Round } from './round.js';

/** The edges of fixed-width integers and of varints, and the separators of SASL messages. */
const EDGES: readonly Uint8Array[] =
  '00 01 02 2c 3d 7f 80 fe ff ffff 7fff 8000 00000000 ffffffff 7fffffff 80000000 ffffffff07 feffffff0f ffffffffff 7fffffffffffffff 8000000000000000 0020000000000001 feffffffffffffffff01'
    .split(' ')
    .map((hex) => Buffer.from(hex, 'hex'));
const CHECKSUM_AT = 17;
const CHECKED_FROM = 21;

/** Returns a copy with one to three mutations. */
export function mutateBytes(bytes: Uint8Array, round: Round): Buffer {
  let mutated: Buffer = Buffer.from(bytes);
  for (let left = round.chance(70) ? 1 : round.between([2, 3]); left > 0; left--) mutated = mutateOnce(mutated, round);
  return mutated;
}

function mutateOnce(bytes: Buffer, round: Round): Buffer {
  if (bytes.length === 0) return Buffer.from(round.pick(EDGES));
  const at = round.below(bytes.length);
  const kind = round.below(12);
  if (kind === 0) return bytes.subarray(0, at);
  if (kind === 1) return Buffer.concat([bytes.subarray(0, at), round.pick(EDGES), bytes.subarray(at)]);
  if (kind === 2) return Buffer.concat([bytes.subarray(0, at), bytes.subarray(at + 1 + round.below(8))]);
  if (kind === 3) return Buffer.concat([bytes.subarray(0, at + 1 + round.below(32)), bytes.subarray(at)]);
  if (kind < 6) bytes[at]! ^= 1 << round.below(8);
  else if (kind < 8) bytes[at]! += round.pick([-2, -1, 1, 2]);
  else bytes.set(round.pick(EDGES).subarray(0, bytes.length - at), at);
  return bytes;
}

/** Mutates a record batch. Most get a correct length and checksum again, or nothing behind those checks would run. */
export function mutateBatch(batch: Uint8Array, round: Round): Buffer {
  const mutated = mutateBytes(batch, round);
  if (mutated.length < BATCH_HEADER_BYTES || round.chance(10)) return mutated;
  mutated.writeInt32BE(mutated.length - LOG_OVERHEAD_BYTES, LOG_OVERHEAD_BYTES - 4);
  mutated.writeUInt32BE(crc32c(mutated.subarray(CHECKED_FROM)) >>> 0, CHECKSUM_AT);
  return mutated;
}

/** Prefixes a frame with its size. */
export function framed(frame: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(4 + frame.length);
  bytes.writeInt32BE(frame.length);
  bytes.set(frame, 4);
  return bytes;
}
