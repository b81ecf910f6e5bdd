import { type Crc32c, utf8 } from '@trunkline/kernel';
import { checkpointNumber, formatCheckpoint, parseCheckpoint } from './checkpoint-file.js';
import { DamagedLog } from '../damaged-log.js';

/** The log start offset as it was read from its checkpoint. */
export interface StartCheckpoint {
  readonly startOffset: number;
  /** Whether one of the two copies of the offset was corrupt. */
  readonly wasDamaged: boolean;
}

/**
 * Encodes the log start offset. The first row holds the offset, and is the only row of format version 1. The
 * second row repeats it with a checksum, because a changed digit would hide or delete records.
 */
export function encodeStartCheckpoint(startOffset: number, crc32c: Crc32c): Uint8Array {
  const text = String(startOffset);
  return formatCheckpoint([text, `${text} ${checksumOf(text, crc32c)}`]);
}

/** Reads the log start offset, from whichever copy matches the checksum. Throws {@link DamagedLog} if neither does. */
export function decodeStartCheckpoint(bytes: Uint8Array, path: string, crc32c: Crc32c): StartCheckpoint {
  const [first, second] = parseCheckpoint(bytes, path);
  if (first === undefined || second === undefined) {
    return { startOffset: checkpointNumber(first, path), wasDamaged: false };
  }
  const [copy = '', checksum] = second.split(' ');
  const verified = [first, copy].find((text) => checksumOf(text, crc32c) === checksum);
  if (verified === undefined) {
    const advice = 'Restore the file, or remove it to start the log at its oldest segment';
    throw new DamagedLog(`${path} is damaged: no copy of the start offset matches the checksum`, advice);
  }
  return { startOffset: checkpointNumber(verified, path), wasDamaged: first !== copy };
}

function checksumOf(text: string, crc32c: Crc32c): string {
  return (crc32c(utf8(text)) >>> 0).toString(16).padStart(8, '0');
}
