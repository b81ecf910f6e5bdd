import { COMPRESSION_TYPES, type CompressionType, utf8 } from '@trunkline/kernel';
import { compression, crc32c } from '@trunkline/platform';
import { type BatchOptions, buildBatch } from '@trunkline/kafka-records';
import type { Round } from './round.js';

const CODECS = Object.keys(COMPRESSION_TYPES) as CompressionType[];

/** A batch of one to three records with keys, headers and tombstones. One in four may be compressed. */
export function validBatch(round: Round, timestampMs: number, options: Partial<BatchOptions> = {}): Uint8Array {
  const records = Array.from({ length: round.between([1, 3]) }, (_, at) => ({
    key: round.chance(90) ? utf8(`key-${round.below(4)}`) : null,
    value: round.chance(90) ? utf8('value '.repeat(round.below(12))) : null,
    headers: round.chance(40) ? [{ key: 'header', value: round.chance(80) ? utf8('x') : null }] : [],
    timestampMs: timestampMs + at,
  }));
  const type = round.chance(25) ? round.pick(CODECS) : 'none';
  return buildBatch(records, { crc32c, codecs: compression, compression: type, ...options });
}
