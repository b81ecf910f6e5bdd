import { fromUtf8, utf8 } from '@trunkline/kernel';
import { hashBytes } from './hashes.js';

export interface OffloadedCheckpoint {
  readonly handle: number;
  readonly bytes: number;
  /** Tells whether the next checkpoint differs, without a read. */
  readonly hash: number;
}

/** JSON: as text if it is no larger than a reference to it, and otherwise as UTF-8 until it is offloaded. */
export type Checkpoint = string | Uint8Array | OffloadedCheckpoint;

const TEXT_BYTES_MAX = 48;
/** Estimates for an entry of the map with its text or reference, and for the objects of a byte array. */
const ENTRY_BYTES = 120;
const ARRAY_BYTES = 200;

/** Copies the bytes. */
export function checkpointOf(json: Uint8Array): Checkpoint {
  return json.length <= TEXT_BYTES_MAX ? fromUtf8(json) : new Uint8Array(json);
}

export function offloadedCheckpoint(json: Uint8Array, handle: number): OffloadedCheckpoint {
  return { handle, bytes: json.length, hash: hashBytes(json, 0) };
}

export function isOffloaded(checkpoint: Checkpoint): checkpoint is OffloadedCheckpoint {
  return typeof checkpoint === 'object' && 'handle' in checkpoint;
}

export function isSameCheckpoint(checkpoint: Checkpoint | undefined, json: Uint8Array): boolean {
  if (checkpoint === undefined) return false;
  if (isOffloaded(checkpoint)) return checkpoint.bytes === json.length && checkpoint.hash === hashBytes(json, 0);
  const bytes = typeof checkpoint === 'string' ? utf8(checkpoint) : checkpoint;
  return bytes.length === json.length && bytes.every((byte, at) => byte === json[at]);
}

export function sizeOfCheckpoint(checkpoint: Checkpoint): number {
  return (
    ENTRY_BYTES + (typeof checkpoint === 'string' || isOffloaded(checkpoint) ? 0 : ARRAY_BYTES + checkpoint.length)
  );
}
