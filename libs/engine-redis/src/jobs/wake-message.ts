import { packValues } from '../pack-values.js';
import { ValueReader } from '../value-reader.js';
import { readList } from './replies.js';

const MARKER = Buffer.from('!');

/** A message of lua/lib/events.lua. */
export interface WakeMessage {
  readonly pollInMs: number;
  /** The kinds with ready jobs. */
  readonly kinds: readonly string[];
  /** No other kind has ready jobs. */
  readonly isComplete: boolean;
  /** The first of them should claim. If there is none, every worker should. */
  readonly idleWorkers: readonly string[];
}

/** Returns undefined for the notification of a plain append. */
export function readWakeMessage(bytes: Buffer): WakeMessage | undefined {
  if (bytes[0] !== MARKER[0]) return undefined;
  const reader = new ValueReader(bytes, MARKER.length);
  const length = reader.count() - 1;
  const pollInMs = reader.integer();
  const kinds = Array.from({ length }, () => reader.text());
  if (!reader.isAtInteger) return { pollInMs, kinds, isComplete: false, idleWorkers: [] };
  return { pollInMs, kinds, isComplete: reader.integer() === 1, idleWorkers: readList(reader, () => reader.text()) };
}

/** A message that wakes every worker of these kinds. */
export function wakeAllMessage(pollInMs: number, kinds: readonly string[]): Buffer {
  return Buffer.concat([MARKER, packValues([pollInMs, ...kinds])]);
}
