import { type TrackedQueue, bytes, queue } from '@trunkline/bus';

export type RawQueue = TrackedQueue<Uint8Array, Uint8Array, void, void, Uint8Array>;

/** A contract that reads the payloads and output of a queue, or of one of its kinds, without decoding them. */
export function rawQueue(name: string, kind?: string): RawQueue {
  const contract = queue(name, bytes(), { tracked: true, output: bytes() });
  return kind === undefined ? contract : contract.jobKind(kind, bytes(), { output: bytes() });
}
