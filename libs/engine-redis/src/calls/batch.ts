import type { PeerFrame } from '@trunkline/call-router';
import type { Packable } from '../message-pack.js';
import { type SessionFrame, hasMessage, publishedBytesOf, writeFrame, writePublished } from './frame-codec.js';

/** Redis serves no other client during a script, so a larger batch is split. */
const FRAMES_MAX = 500;
const BYTES_MAX = 1024 * 1024;
/** A frame of this size shares no message, because Lua would copy it if the others went to other receivers. */
export const OWN_MESSAGE_BYTES = 2_048;

/** The frames of one run of lua/scripts/route.lua, which describes the format. */
export interface Batch {
  readonly values: readonly Packable[];
  /** The requests and replies. Lua hashes every byte of each string that it creates, but can publish these as they are. */
  readonly messages: readonly Buffer[];
}

export function bodyBytesOf(frame: PeerFrame): number {
  return hasMessage(frame) ? (frame.body?.byteLength ?? 0) : 0;
}

/** Returns the frames of at least one batch, which may be empty. */
export function splitFrames(frames: readonly PeerFrame[]): PeerFrame[][] {
  const batches: PeerFrame[][] = [];
  let from = 0;
  do {
    let to = from;
    for (let bytes = 0; to < frames.length && to - from < FRAMES_MAX && bytes < BYTES_MAX; to++) {
      bytes += bodyBytesOf(frames[to]!);
    }
    batches.push(frames.slice(from, to));
    from = to;
  } while (from < frames.length);
  return batches;
}

/** The size of the requests and replies as they are published. */
export function messageBytesOf(frames: readonly SessionFrame[]): number {
  let size = 0;
  for (const frame of frames) if (hasMessage(frame)) size += publishedBytesOf(frame);
  return size;
}

/** The messages are views of `out`, which must have space for {@link messageBytesOf} the frames. */
export function batchOf(
  frames: readonly SessionFrame[],
  process: string,
  out: Buffer = Buffer.allocUnsafe(messageBytesOf(frames)),
): Batch {
  const values: Packable[] = [];
  const messages: Buffer[] = [];
  let messageAt = 0;
  let at = 0;
  const endMessage = (end: number): void => {
    if (end > messageAt) messages.push(out.subarray(messageAt, end));
    messageAt = end;
  };
  for (const frame of frames) {
    const start = at;
    if (hasMessage(frame)) at = writePublished(out, start, frame);
    writeFrame(values, frame, process, at - start);
    if (at - start < OWN_MESSAGE_BYTES) continue;
    endMessage(start);
    endMessage(at);
  }
  endMessage(at);
  return { values, messages };
}
